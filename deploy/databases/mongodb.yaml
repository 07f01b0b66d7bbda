# A store on a managed MongoDB service. These notes come from the vendors' documentation, and are untested.
#
# Atlas, free and Flex
#   Add pawl_trust_deployment=true, as below, because replSetGetConfig isn't supported. bulkWrite is supported, and free
#   clusters run MongoDB 8.0. "Run without clusterMonitor" in docs/reference/mongodb.md lists what you then declare.
#   https://www.mongodb.com/docs/atlas/unsupported-commands/
#   https://www.mongodb.com/docs/manual/reference/command/bulkWrite/
#   https://www.mongodb.com/docs/atlas/reference/free-shared-limitations/
#
# Atlas, M10 and larger
#   The user's privileges determine which commands work. Grant clusterMonitor, or add the same parameter.
#
# Amazon DocumentDB isn't supported, so use PostgreSQL.
#   It emulates the API on its own engine, without the admin database, where Pawl sends bulkWrite.
#   https://docs.aws.amazon.com/documentdb/latest/developerguide/functional-differences.html
#
# Azure Cosmos DB for MongoDB 7.0 isn't supported.
#   It lacks bulkWrite, and limits a transaction to one collection. Pawl rejects versions before 8.
#   https://learn.microsoft.com/azure/cosmos-db/mongodb/feature-support-70
store: mongodb+srv://pawl@cluster.example.com/pawl?pawl_trust_deployment=true
store_password_file: store-password
