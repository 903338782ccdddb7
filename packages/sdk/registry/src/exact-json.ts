import { argument, errorMessage } from '@millrace/base'
import { SchemaError } from './errors.ts'
import { isOpaque, withoutMap } from './maps.ts'

/** An integer with this many digits may not be exact as a number. */
const LONG_NUMBER = /\d{16}/

/** Parses JSON. Integers that a number does not hold exactly become bigints. `value` is what `JSON.parse` returns, if the caller has it already. */
export function parseExactly(text: string, value: unknown = JSON.parse(text)): unknown {
  return LONG_NUMBER.test(text) ? JSON.parse(text, exactInteger) : value
}

function exactInteger(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  const source = context?.source ?? ''
  return typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value
}

/** Bigints become integers. */
export function stringifyExactly(value: unknown): string {
  try {
    return JSON.stringify(value) ?? 'null'
  } catch (error) {
    if (!/BigInt/.test(errorMessage(error))) throw error
    return JSON.stringify(value, (_key, part: unknown) => (typeof part === 'bigint' ? rawJson(part) : part))
  }
}

/** Like the faster `stringifyExactly`, but writes the entries of a `Map`, and refuses what else would become `{}`. */
export function stringifyWithMaps(value: unknown): string {
  return JSON.stringify(value, (key, given: unknown) => {
    const part = withoutMap(given)
    // JSON does have the content of a boxed primitive.
    if (isOpaque(part) && JSON.stringify(part) === '{}')
      throw new SchemaError(
        `${key || 'the value'} is ${argument.describeValue(part)}, which would be written as {}`,
        'Convert it to a plain object or a list, or give its class a toJSON method.',
      )
    return typeof part === 'bigint' ? rawJson(part) : part
  })
}

/** `JSON.rawJSON`, which TypeScript does not know yet. */
export function rawJson(number: bigint | string): object {
  return (JSON as unknown as { readonly rawJSON: (text: string) => object }).rawJSON(String(number))
}
