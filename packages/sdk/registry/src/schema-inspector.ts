import { isUtf8 } from 'node:buffer'
import { SchemaError } from './errors.ts'
import { loadJsonSchema } from './json-schema.ts'
import { messageNamesAt, parseFile } from './protobuf-files.ts'
import type { Decoder } from './schema-format.ts'
import type { Schema, SchemaType } from './schemas.ts'
import { PREFIX_BYTES, readMessageIndexes } from './wire-format.ts'

/** Compiles the schemas of one language for a broker, which validates records without a registry client. */
export interface SchemaInspector {
  /** Returns the strictest decoder that we have. Its result is of no use, but it throws for invalid data. */
  decoder(schema: Schema): Decoder<unknown>
  /** Returns a function that gives the names which a subject name strategy may use for a key or value. */
  recordNames(schema: Schema): (bytes: Buffer) => readonly string[]
}

export async function loadInspector(type: SchemaType): Promise<SchemaInspector> {
  // The exact decoder of JSON would parse each record a second time, only to keep the digits of its numbers.
  const language =
    type === 'JSON'
      ? await loadJsonSchema()
      : await (await import('./json-text/json-text.ts')).loadValues(type, { checkPatterns: true })
  const protobuf = type === 'PROTOBUF' ? (await import('protobufjs')).default : null
  return {
    decoder(schema) {
      if (type !== 'JSON') return language.decoder(schema, null)
      // Without a reader schema, a JSON schema that cannot be compiled would accept any JSON.
      const decode = language.decoder(schema, schema)
      return (bytes) => decode(checkUtf8(bytes))
    },
    recordNames(schema) {
      if (protobuf !== null) {
        const file = parseFile(protobuf, schema)
        return (bytes) => messageNamesAt(file, readMessageIndexes(bytes).indexes)
      }
      const name = language.recordName(schema)
      return () => (typeof name === 'string' ? [name] : [])
    },
  }
}

function checkUtf8(bytes: Buffer): Buffer {
  if (isUtf8(bytes.subarray(PREFIX_BYTES))) return bytes
  throw new SchemaError('the JSON is not valid UTF-8', 'Check the producer of this record.')
}
