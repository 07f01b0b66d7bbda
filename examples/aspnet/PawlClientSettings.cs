using System.Text.Json;
using System.Text.Json.Serialization;

namespace Pawl;

public partial class PawlClient
{
    // Pawl rejects null, so a field without a value must be left out.
    static partial void UpdateJsonSerializerSettings(JsonSerializerOptions settings) =>
        settings.DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull;
}
