#!/bin/sh
# Generates PawlClient.cs from Pawl's OpenAPI document with NSwag, and builds the example. Run it in this directory.
#
# Keep these settings in your own application:
#
#   - /generateOptionalPropertiesAsNullable:true. Otherwise, the client sends a default for each field that you omit,
#     such as "start": false, and then gets no call permit.
#   - /jsonLibraryVersion:10.0. Otherwise, the client uses C#'s names for statuses, and can't read an error's type.
#   - PawlClientSettings.cs. Otherwise, the client sends null for each field that you omit, which Pawl rejects.
set -e

npx --yes nswag@14 openapi2csclient /runtime:Net100 /input:../../service/openapi.yaml /output:PawlClient.cs \
  /namespace:Pawl /className:PawlClient /useBaseUrl:false /generateOptionalParameters:true \
  /jsonLibrary:SystemTextJson /jsonLibraryVersion:10.0 /generateOptionalPropertiesAsNullable:true
dotnet build
