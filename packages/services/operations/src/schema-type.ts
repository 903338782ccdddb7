import { extname } from 'node:path'
import type { SchemaType } from '@millrace/registry'

const EXTENSIONS: Readonly<Record<string, SchemaType>> = { '.avsc': 'AVRO', '.proto': 'PROTOBUF', '.json': 'JSON' }

/** The values of `type` that occur in Avro but not in JSON Schema. */
const AVRO_TYPES: ReadonlySet<unknown> = new Set(['record', 'error', 'enum', 'fixed'])

/** Returns the schema type of a file, or null if the file extension does not belong to a schema type. */
export function inferSchemaType(path: string, schema = ''): SchemaType | null {
  const type = EXTENSIONS[extname(path).toLowerCase()] ?? null
  // Avro schemas are often kept in .json files, so check the content.
  return type === 'JSON' && isAvro(schema) ? 'AVRO' : type
}

function isAvro(schema: string): boolean {
  try {
    return AVRO_TYPES.has((JSON.parse(schema) as { readonly type?: unknown } | null)?.type)
  } catch {
    return false
  }
}
