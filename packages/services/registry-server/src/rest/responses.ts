import { restErrors } from '../subjects/rest-error.ts'
import { subjectOfReference } from '../subjects/names.ts'
import type { ParsedSchemas } from '../subjects/parsed-schemas.ts'
import type { StoredSchema, Version } from '../subjects/stored-schema.ts'
import { InvalidSchema } from '../languages/language.ts'
import type { Parameters } from './parameters.ts'

/** The format in which the client wants a schema. */
export interface OutputFormat {
  readonly format: string
  readonly referenceFormat: string
}

export function parseOutputFormat(parameters: Parameters): OutputFormat {
  return { format: parameters.text('format'), referenceFormat: parameters.text('referenceFormat') }
}

/**
 * Returns a schema's text in the requested format. If the schema type does not support that format, returns the text as
 * it was registered.
 */
export function formatSchema(schemas: ParsedSchemas, schema: StoredSchema, format: string): string {
  if (format === '' || format === 'default') return schema.schema
  try {
    return schemas.read(schema).formatted(format) ?? schema.schema
  } catch (error) {
    throw error instanceof InvalidSchema ? restErrors.invalidSchema(`Schema ${schema.id}: ${error.message}`) : error
  }
}

export function schemaResponse(schemas: ParsedSchemas, schema: StoredSchema, output: OutputFormat): object {
  const { guid, schemaType, metadata, ruleSet, context } = schema
  const references = schema.references.map((reference) =>
    output.referenceFormat.toLowerCase() === 'qualified'
      ? { ...reference, subject: subjectOfReference(reference.subject, context) }
      : reference,
  )
  return {
    guid,
    schemaType,
    ...(references.length > 0 && { references }),
    ...(metadata !== null && { metadata }),
    ...(ruleSet !== null && { ruleSet }),
    schema: formatSchema(schemas, schema, output.format),
  }
}

export function versionResponse(
  schemas: ParsedSchemas,
  { subject, version, schema, deleted }: Version,
  output: OutputFormat,
): object {
  return { subject, version, id: schema.id, ...schemaResponse(schemas, schema, output), ...(deleted && { deleted }) }
}
