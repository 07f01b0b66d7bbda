package config

import (
	"encoding/json"
	"reflect"
	"time"
)

// Schema returns the JSON Schema of the configuration file, for validation and completion in editors.
func Schema() []byte {
	schema := schemaOf(reflect.TypeFor[Config]())
	schema["$schema"] = "https://json-schema.org/draft/2020-12/schema"
	schema["title"] = "The configuration of pawl serve"
	text, err := json.MarshalIndent(schema, "", "  ")
	if err != nil {
		panic(err) // unreachable: the schema holds only JSON types
	}
	return append(text, '\n')
}

func schemaOf(t reflect.Type) map[string]any {
	if values := enumValues(t); values != nil {
		return map[string]any{"enum": values}
	}
	if t == reflect.TypeFor[time.Duration]() {
		const pattern = `^([0-9.]+(ns|us|µs|ms|s|m|h|d| (ms|s|min|h|days?)( and | |$)))+$`
		return map[string]any{"type": "string", "pattern": pattern}
	}
	switch t.Kind() {
	case reflect.Struct:
		properties := map[string]any{}
		for _, field := range fieldsOf(t) {
			property := schemaOf(field.Type)
			property["description"] = field.Tag.Get("help")
			properties[keyOf(field)] = property
		}
		return map[string]any{"type": "object", "properties": properties, "additionalProperties": false}
	case reflect.Map:
		return map[string]any{"type": "object", "additionalProperties": schemaOf(t.Elem())}
	case reflect.Slice: // Load also rejects an empty list; omitting the key selects the default
		return map[string]any{"type": "array", "minItems": 1, "items": schemaOf(t.Elem())}
	case reflect.Pointer:
		return schemaOf(t.Elem())
	case reflect.Bool:
		return map[string]any{"type": "boolean"}
	case reflect.Uint:
		return map[string]any{"type": "integer", "minimum": 0}
	case reflect.Array: // Hash, a token's SHA-256, is the only array type
		return map[string]any{"type": "string", "pattern": "^[0-9a-f]{64}$"}
	default:
		return map[string]any{"type": "string"}
	}
}
