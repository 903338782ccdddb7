import type { Schema } from '../schemas.ts'
import { describeAvro } from './avro.ts'
import { type Description, docText, nameDeclarations, objectType } from './declarations.ts'
import { describeJsonSchema } from './json-schema.ts'
import { describeProtobuf } from './protobuf.ts'
import { mergeVersions } from './versions.ts'

/** A schema and the subject to which it belongs. */
export interface SubjectSchema {
  readonly subject: string
  readonly schema: Schema
  /** The subject's other versions that records may have. The type then describes those records too. */
  readonly earlier?: readonly Schema[]
}

const HEADER = '// Values as the formats of @millrace/registry decode them. Written by "millrace schema types".\n'

/**
 * Generates TypeScript types for the values that the formats decode with default options. The generated `Subjects` type
 * maps each subject to its value type. Throws `SchemaError` for an unusable schema.
 */
export async function typeScriptOf(schemas: readonly SubjectSchema[]): Promise<string> {
  const descriptions = new Map<string, Description>()
  for (const { subject, schema, earlier = [] } of schemas) {
    const versions = await Promise.all([schema, ...earlier].map((version) => describe(version, subject)))
    descriptions.set(subject, mergeVersions(versions))
  }
  const { source, types } = nameDeclarations(descriptions)
  const subjects = objectType([...types].map(([name, type]) => ({ name, type })))
  const map = `${docText('The values of each subject.')}export interface Subjects ${subjects}\n`
  return [HEADER, source, map].filter((part) => part !== '').join('\n')
}

async function describe(schema: Schema, subject: string): Promise<Description> {
  if (schema.type === 'AVRO') return describeAvro(schema)
  return schema.type === 'PROTOBUF' ? describeProtobuf(schema) : describeJsonSchema(schema, subject)
}
