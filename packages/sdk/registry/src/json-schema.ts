import { errorMessage, isIntegerText, parseLargeNumbers } from '@millrace/base'
import type { Ajv, ValidateFunction } from 'ajv'
import type { FormatName } from 'ajv-formats'
import { PayloadError, SchemaError } from './errors.ts'
import { stringifyWhole } from './exact-json.ts'
import { JsonDoubles } from './json-doubles.ts'
import { knownDraft } from './json-drafts.ts'
import type { Decoder, Encoder, SchemaLanguage } from './schema-format.ts'
import { parseJson, type Schema } from './schemas.ts'
import { Decimal } from './values/decimal.ts'
import { PREFIX_BYTES, writePrefix } from './wire-format.ts'

const MAX_PROBLEMS = 5
const FORMATS_OF_DRAFT_4: FormatName[] = ['email', 'hostname', 'ipv4', 'ipv6', 'uri']

export async function loadJsonSchema<T>({ checkPatterns = true }: { readonly checkPatterns?: boolean } = {}): Promise<
  SchemaLanguage<T>
> {
  const [{ Ajv }, { Ajv2019 }, { Ajv2020 }, { default: formats }] = await Promise.all([
    import('ajv'),
    import('ajv/dist/2019.js'),
    import('ajv/dist/2020.js'),
    import('ajv-formats'),
  ])
  const compile = (
    schema: Schema,
    engine: typeof skippedRegExp = regExp,
    prepare?: (ajv: Ajv) => void,
  ): ValidateFunction => {
    const { schema: main, draft } = knownDraft(parseJson(schema))
    const Dialect = draft === '2020' ? Ajv2020 : draft === '2019' ? Ajv2019 : Ajv
    const ajv: Ajv = new Dialect({
      strict: false,
      logger: false,
      validateSchema: false,
      code: { regExp: engine },
    })
    // Ignore the `id` keyword. It has had no meaning since draft 6, but Ajv would reject it.
    ajv.removeKeyword('id')
    useExactMultiples(ajv)
    prepare?.(ajv)
    if (draft === '4') {
      // Validate only the formats that draft 4 defines. Draft 4 schemas from .NET give other format names a nonstandard
      // meaning, such as "duration" for 01:30:00. Also accept a `date-time` without a time zone, which .NET writes.
      formats.default(ajv, FORMATS_OF_DRAFT_4)
      ajv.addFormat('date-time', formats.default.get('iso-date-time'))
    } else formats.default(ajv)
    try {
      addReferences(ajv, schema, main.$id)
      return ajv.compile(main)
    } catch (error) {
      // Validate the schema against the meta-schema to find where the error is. This is done only after compilation has
      // failed, because the meta-schema also rejects some schemas that work fine.
      const [first] = ajv.validateSchema(main) === false ? (ajv.errors ?? []) : []
      const location = first === undefined ? '' : ` (${first.instancePath} ${first.message})`
      throw new SchemaError(
        `the JSON schema cannot be used: ${errorMessage(error)}${location}`,
        'Correct the schema, and pass the schema of each `$ref` in `references`. Drafts before 4 are not supported.',
        error,
      )
    }
  }
  return {
    recordName: (schema) => (parseJson(schema) as { title?: string }).title ?? null,
    encoder: (schema, id, part) => {
      // The bytes of a key decide on its partition, so they must stay those that other producers write.
      const doubles = part === 'value' ? new JsonDoubles((prepare) => compile(schema, regExp, prepare)) : undefined
      return encoder(compile(schema), id, doubles)
    },
    conversion: (writer, reader) => {
      let encode: Encoder<unknown> | undefined
      let decode: Decoder<unknown> | undefined
      const write = (value: unknown): (() => unknown) => {
        const bytes = (encode ??= encoder(compile(writer.schema), 1))(value) as Buffer
        // A JSON schema changes no value. It only accepts or rejects it.
        return () => ((decode ??= decoder(compile(reader)))(bytes), value)
      }
      return { isTotal: false, write, adapt: (value) => value }
    },
    decoder: (writer, reader) => {
      try {
        return decoder(compile(reader ?? writer, checkPatterns ? regExp : skippedRegExp))
      } catch (error) {
        if (reader !== null) throw error
        // Registries accept some schemas that Ajv cannot compile. Decode records with such a schema as plain JSON,
        // without validation.
        return decoder(null)
      }
    },
  }
}

/**
 * Compiles a pattern leniently. Most languages allow escapes such as `\_`, which JavaScript rejects with the `u` flag.
 * Without that flag, `\p{L}` would match the text `p{L}`, so a pattern with such a class keeps it.
 */
function regExp(pattern: string, flags: string): RegExp {
  const escapes: readonly string[] = pattern.match(/\\./gs) ?? []
  if (escapes.some((escape) => escape.toLowerCase() === String.raw`\p`))
    return new RegExp(pattern.replaceAll(/\\(.)/gsu, withoutIdentityEscape), flags)
  try {
    return new RegExp(pattern, flags)
  } catch {
    return new RegExp(pattern)
  }
}
regExp.code = 'regExp'

/** Writes escaped punctuation as its code point, which is valid both inside and outside a character class. */
function withoutIdentityEscape(escape: string, character: string): string {
  return /[a-z\d]/i.test(character) ? escape : `\\u{${character.codePointAt(0)!.toString(16)}}`
}

const PATTERN_SKIPPED = new Error('the validation has reached a pattern')

/**
 * Returns a fake regular expression that aborts the validation when it is tested. Pretending to match instead would
 * reject valid records under `not` or `oneOf`.
 */
function skippedRegExp(_pattern: string, _flags: string): Pick<RegExp, 'test'> {
  return {
    test() {
      throw PATTERN_SKIPPED
    },
  }
}
skippedRegExp.code = 'skippedRegExp'

/**
 * Registers the references of `main` with Ajv. Each referenced schema gets up to two URIs:
 *
 * - Its `$ref` name, resolved against the `$id` of the referring schema.
 * - Its own `$id`, unless that is taken. Copied or generated files often share an `$id`.
 */
function addReferences(ajv: Ajv, main: Schema, mainId: string | undefined): void {
  const others: (readonly [string, Schema])[] = []
  const add = (uri: string, schema: Schema, isName: boolean): void => {
    const key = withoutFragment(uri)
    if (key === '' || ajv.schemas[key] !== undefined || ajv.refs[key] !== undefined) return
    const { $id, ...content } = knownDraft(parseJson(schema)).schema
    ajv.addSchema(content, key)
    if (typeof $id === 'string' && isName) others.push([URL.parse($id, key)?.href ?? $id, schema])
    addAll(schema, key)
  }
  const addAll = ({ references }: Schema, base = ''): void => {
    for (const { name, schema } of references) {
      const isPath = !URL.canParse(name) && !URL.canParse(base)
      add(
        isPath
          ? ajv.opts.uriResolver.resolve(base, name)
          : (URL.parse(name, URL.canParse(base) ? base : undefined)?.href ?? name),
        schema,
        true,
      )
      // The name may also be a path relative to the outermost schema.
      if (isPath) others.push([name, schema])
    }
  }
  addAll(main, mainId)
  const taken = withoutFragment(URL.parse(mainId ?? '')?.href ?? mainId ?? '')
  // `add` can append to `others` during this loop.
  for (const [uri, schema] of others) if (withoutFragment(uri) !== taken) add(uri, schema, false)
}

function withoutFragment(uri: string): string {
  return uri.replace(/#.*/, '')
}

function encoder<T>(validate: ValidateFunction, id: number, doubles?: JsonDoubles): Encoder<T> {
  return (value) => {
    const plain = stringifyWhole(value)
    // Validate the serialized JSON rather than the original value, because that is what consumers will validate.
    // Getters, `toJSON`, dates and maps can make the two differ.
    if (!validate(JSON.parse(plain))) throw mismatch('the value does not match its', validate)
    const text = doubles?.withExponents(plain, value) ?? plain
    const bytes = Buffer.allocUnsafe(PREFIX_BYTES + Buffer.byteLength(text))
    writePrefix(bytes, id)
    bytes.write(text, PREFIX_BYTES)
    return bytes
  }
}

function decoder<T>(validate: ValidateFunction | null): Decoder<T> {
  return (bytes) => {
    const text = bytes.toString('utf8', PREFIX_BYTES)
    const value: unknown = JSON.parse(text)
    try {
      if (validate !== null && !validate(value))
        throw new PayloadError(mismatch('the record does not match the', validate), brokenRule(validate))
    } catch (error) {
      if (error !== PATTERN_SKIPPED) throw error
    }
    return parseLargeNumbers(text, (source, near) => (isIntegerText(source) ? BigInt(source) : near), value) as T
  }
}

/** Describes the rule that a value breaks. It omits the path in the value, because property names can be data. */
function brokenRule({ errors }: ValidateFunction): string {
  const error = errors?.at(-1)
  const missing = error?.keyword === 'required' ? ` (${String(error.params['missingProperty'])})` : ''
  return `it breaks the rule ${error?.schemaPath}${missing}`
}

function mismatch(what: string, { errors }: ValidateFunction): SchemaError {
  const problems = (errors ?? []).slice(0, MAX_PROBLEMS).map(({ instancePath, message, params }) => {
    const field = instancePath.slice(1).replaceAll('/', '.') || 'the value'
    const extra = (params as { additionalProperty?: string }).additionalProperty
    return `${field} ${message ?? 'is wrong'}${extra === undefined ? '' : `: ${extra}`}`
  })
  return new SchemaError(`${what} JSON schema: ${problems.join('; ')}`, 'Correct the value, or change the schema.')
}

/**
 * Makes `multipleOf` use decimal arithmetic. Ajv uses floating-point division, and so does not accept 19.99 as a
 * multiple of 0.01. Values that Ajv does accept, such as 0.35000000000000003, remain valid, because other producers
 * write them.
 */
function useExactMultiples(ajv: Ajv): void {
  ajv.removeKeyword('multipleOf').addKeyword({
    keyword: 'multipleOf',
    type: 'number',
    schemaType: 'number',
    errors: false,
    error: { message: ({ schema }) => `must be multiple of ${String(schema)}` },
    validate: (step: number, value: number) =>
      Number.isInteger(value / step) || Decimal.of(value)?.isMultipleOf(new Decimal(String(step))) === true,
  })
}
