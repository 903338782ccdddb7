import { messageNamesAt, parseFile } from './protobuf-files.ts'
import type { Decoder } from './schema-format.ts'
import type { Schema, SchemaType } from './schemas.ts'
import { readMessageIndexes } from './wire-format.ts'

/** Compiles the schemas of one language for a broker, which validates records without a registry client. */
export interface SchemaInspector {
  /** Returns the strictest decoder that we have. It throws for whatever a consumer or the console cannot read. */
  decoder(schema: Schema): Decoder<unknown>
  /** Returns a function that gives the names which a subject name strategy may use for a key or value. */
  recordNames(schema: Schema): (bytes: Buffer) => readonly string[]
}

export async function loadInspector(type: SchemaType): Promise<SchemaInspector> {
  const language = await (await import('./json-text/json-text.ts')).loadValues(type, { checkPatterns: true })
  const protobuf = type === 'PROTOBUF' ? (await import('protobufjs')).default : null
  return {
    decoder: (schema) => language.decoder(schema, null),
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
