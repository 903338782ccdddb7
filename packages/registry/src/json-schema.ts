import type { Ajv, ValidateFunction } from 'ajv'
import type { FormatName } from 'ajv-formats'
import { reason, SchemaError } from './errors.ts'
import { parseExactly, stringifyExactly } from './exact-json.ts'
import { knownDraft } from './json-drafts.ts'
import type { Decoder, Encoder, SchemaLanguage } from './schema-format.ts'
import { parseJson, type Schema } from './schemas.ts'
import { useExactMultiples } from './values/multiple-of.ts'
import { PREFIX_BYTES, writePrefix } from './wire-format.ts'

const MOST_PROBLEMS = 5
const FORMATS_OF_DRAFT_4: FormatName[] = ['email', 'hostname', 'ipv4', 'ipv6', 'uri']

export async function loadJsonSchema<T>(): Promise<SchemaLanguage<T>> {
  const [{ Ajv }, { Ajv2019 }, { Ajv2020 }, { default: formats }] = await Promise.all([
    import('ajv'),
    import('ajv/dist/2019.js'),
    import('ajv/dist/2020.js'),
    import('ajv-formats'),
  ])
  const compile = (schema: Schema): ValidateFunction => {
    const { schema: main, draft } = knownDraft(parseJson(schema))
    const Dialect = draft === '2020' ? Ajv2020 : draft === '2019' ? Ajv2019 : Ajv
    const ajv: Ajv = new Dialect({ strict: false, logger: false })
    useExactMultiples(ajv)
    if (draft === '4') {
      // .NET uses further names with draft 4 for values of its own form, such as "duration" for 01:30:00, and writes dates without a time zone.
      formats.default(ajv, FORMATS_OF_DRAFT_4)
      ajv.addFormat('date-time', formats.default.get('iso-date-time'))
    } else formats.default(ajv)
    try {
      addReferences(ajv, schema, main.$id)
      return ajv.compile(main)
    } catch (error) {
      throw new SchemaError(
        `the JSON schema cannot be used: ${reason(error)}`,
        'Correct the schema, and give the schema of each `$ref` in `references`. Drafts before 4 are not supported.',
        error,
      )
    }
  }
  return {
    recordName: (schema) => (parseJson(schema) as { title?: string }).title ?? null,
    encoder: (schema, id) => encoder(compile(schema), id),
    decoder: (writer, reader) => decoder(compile(reader ?? writer)),
  }
}

/** The name of a reference is what stands in `$ref`, which is relative to the `$id` of the schema around it. */
function addReferences(ajv: Ajv, { references }: Schema, base: string | undefined): void {
  for (const { name, schema } of references) {
    const uri = URL.parse(name, base)?.href ?? name
    if (ajv.schemas[uri] !== undefined) continue
    const { $id: _, ...content } = knownDraft(parseJson(schema)).schema
    ajv.addSchema(content, uri)
    addReferences(ajv, schema, uri)
  }
}

function encoder<T>(validate: ValidateFunction, id: number): Encoder<T> {
  return (value) => {
    const text = stringifyExactly(value)
    // A value such as a Date fits only as the text that it becomes.
    if (!validate(value) && !validate(JSON.parse(text))) throw misfit('the value does not fit its', validate)
    const bytes = Buffer.allocUnsafe(PREFIX_BYTES + Buffer.byteLength(text))
    writePrefix(bytes, id)
    bytes.write(text, PREFIX_BYTES)
    return bytes
  }
}

function decoder<T>(validate: ValidateFunction): Decoder<T> {
  return (bytes) => {
    const text = bytes.toString('utf8', PREFIX_BYTES)
    const value: unknown = JSON.parse(text)
    if (!validate(value)) throw misfit('the record does not fit the', validate)
    return parseExactly(text, value) as T
  }
}

function misfit(what: string, { errors }: ValidateFunction): SchemaError {
  const problems = (errors ?? []).slice(0, MOST_PROBLEMS).map(({ instancePath, message, params }) => {
    const field = instancePath.slice(1).replaceAll('/', '.') || 'the value'
    const extra = (params as { additionalProperty?: string }).additionalProperty
    return `${field} ${message ?? 'is wrong'}${extra === undefined ? '' : `: ${extra}`}`
  })
  return new SchemaError(`${what} JSON schema: ${problems.join('; ')}`, 'Correct the value, or change the schema.')
}
