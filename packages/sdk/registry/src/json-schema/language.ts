import { isUnsafeInteger, LongIntegerJson, parseJsonNumbers } from '@millrace/base'
import { isUtf8 } from 'node:buffer'
import { PayloadError, SchemaError } from '../errors.ts'
import { stringifyWhole } from '../exact-json.ts'
import type { Decoder, Encoder, SchemaLanguage } from '../schema-format.ts'
import { parseJson, type Schema } from '../schemas.ts'
import { PREFIX_BYTES, writePrefix } from '../wire-format.ts'
import { readDocuments } from './documents.ts'
import { JsonDoubles } from './doubles.ts'
import { parseWithNonFinite } from './non-finite.ts'
import type { Documents, Violation } from './rules.ts'
import { JsonValidator } from './validator.ts'

const MAX_VIOLATIONS = 5

export interface JsonSchemaOptions {
  /** Whether decoding runs the patterns of a schema. Default true. */
  readonly checkPatterns?: boolean
}

/** Throws if a text is malformed or breaks its schema. Returns the result of `JSON.parse`, if that can read it. */
type Check = (json: string) => unknown

export interface JsonSchemaLanguage<T> extends SchemaLanguage<T> {
  /** Returns a check for JSON that is to be written. Throws if the schema has a rule that cannot be checked. */
  writerCheck(schema: Schema): Check
  /** Returns a check for a stored record. Without `reader`, it skips the rules of `writer` that cannot be checked. */
  recordCheck(writer: Schema, reader: Schema | null): Check
}

export async function loadJsonSchema<T>({ checkPatterns = true }: JsonSchemaOptions = {}): Promise<
  JsonSchemaLanguage<T>
> {
  const { Validator: Engine } = await import('ata-validator')
  const documentsOf = (schema: Schema): Documents => ({ Engine, byUri: readDocuments(schema) })
  const writerCheck = (schema: Schema): Check => {
    const validator = usable(new JsonValidator(documentsOf(schema), { checkPatterns: true, acceptsPython: false }))
    return checkOf(validator, (violations) => mismatch('the value does not match its', violations))
  }
  const recordValidator = (writer: Schema, reader: Schema | null): JsonValidator => {
    const validator = new JsonValidator(documentsOf(reader ?? writer), { checkPatterns, acceptsPython: true })
    return reader === null ? validator : usable(validator)
  }
  return {
    writerCheck,
    recordCheck: (writer, reader) => checkOf(recordValidator(writer, reader), invalidRecord),
    recordName: (schema) => (parseJson(schema) as { title?: string }).title ?? null,
    // The bytes of a key decide on its partition, so they must stay those that other producers write.
    encoder: (schema, id, part) =>
      encoder(writerCheck(schema), id, part === 'value' ? new JsonDoubles(documentsOf(schema)) : undefined),
    conversion: (writer, reader) => {
      let encode: Encoder<unknown> | undefined
      let decode: Decoder<unknown> | undefined
      const write = (value: unknown): (() => unknown) => {
        const bytes = (encode ??= encoder(writerCheck(writer.schema), 1))(value) as Buffer
        // A JSON schema changes no value. It only accepts or rejects it.
        return () => ((decode ??= decoder(recordValidator(writer.schema, reader)))(bytes), value)
      }
      return { isTotal: false, write, adapt: (value) => value }
    },
    // Most serializers do not validate, so a record is checked only for an application that expects a schema.
    decoder: (writer, reader) => decoder(reader && recordValidator(writer, reader)),
  }
}

function checkOf(validator: JsonValidator, errorOf: (violations: readonly Violation[]) => Error): Check {
  return (json) => {
    let value: unknown
    try {
      value = JSON.parse(json)
    } catch {
      // The validator reads Python's NaN and infinities, and throws for any other fault.
    }
    const violations = validator.violations(json, value)
    if (violations.length > 0) throw errorOf(violations)
    return value
  }
}

function usable(validator: JsonValidator): JsonValidator {
  const [problem] = validator.problems
  if (problem === undefined) return validator
  throw new SchemaError(
    `the JSON schema cannot be used: ${problem}`,
    'Correct the schema, and pass the schema of each `$ref` in `references`. Drafts before 4 are not supported.',
  )
}

function encoder<T>(check: Check, id: number, doubles?: JsonDoubles): Encoder<T> {
  return (value) => {
    const plain = stringifyWhole(value)
    // Validate the serialized JSON rather than the original value, because that is what consumers will validate.
    // Getters, `toJSON`, dates and maps can make the two differ.
    check(plain)
    return withPrefix(doubles?.withExponents(plain, value) ?? plain, id)
  }
}

export function withPrefix(json: string, id: number): Buffer {
  const bytes = Buffer.allocUnsafe(PREFIX_BYTES + Buffer.byteLength(json))
  writePrefix(bytes, id)
  bytes.write(json, PREFIX_BYTES)
  return bytes
}

/** Returns the JSON after the prefix. Throws if it is not UTF-8. */
export function jsonOfRecord(bytes: Buffer): string {
  checkUtf8(bytes)
  return bytes.toString('utf8', PREFIX_BYTES)
}

function checkUtf8(bytes: Buffer): void {
  if (!isUtf8(bytes.subarray(PREFIX_BYTES)))
    throw new SchemaError('the JSON is not valid UTF-8', 'Check the producer of this record.')
}

function decoder<T>(validator: JsonValidator | null): Decoder<T> {
  const check = validator && checkOf(validator, invalidRecord)
  return (bytes) => {
    checkUtf8(bytes)
    const long = LongIntegerJson.of(bytes, PREFIX_BYTES)
    const root = long && (validator === null ? long.parse(asBigint) : validator.parseValid(long))
    if (root !== null) return root[0] as T
    const json = bytes.toString('utf8', PREFIX_BYTES)
    const parsed = check?.(json)
    if (long !== null) return parseWithNonFinite(json, (text) => parseJsonNumbers(text, 'long', readNumber)) as T
    return (parsed ?? parseWithNonFinite(json, JSON.parse)) as T
  }
}

function asBigint(integer: bigint): bigint {
  return integer
}

function readNumber(source: string, double: number): number | bigint {
  return isUnsafeInteger(source, double) ? BigInt(source) : double
}

function invalidRecord(violations: readonly Violation[]): PayloadError {
  return new PayloadError(mismatch('the record does not match the', violations), brokenRule(violations))
}

/** Describes the rule that a value breaks. It omits the path in the value, because property names can be data. */
function brokenRule(violations: readonly Violation[]): string {
  const { schemaPath, params } = violations[0] as Violation
  const missing = params['missingProperty']
  return `it breaks the rule ${schemaPath}${missing === undefined ? '' : ` (${missing})`}`
}

function mismatch(what: string, violations: readonly Violation[]): SchemaError {
  const problems = violations
    .slice(0, MAX_VIOLATIONS)
    .map(({ instancePath, message }) => `${instancePath.slice(1).replaceAll('/', '.') || 'the value'} ${message}`)
  return new SchemaError(`${what} JSON schema: ${problems.join('; ')}`, 'Correct the value, or change the schema.')
}
