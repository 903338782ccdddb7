import { rawNumber } from '@millrace/base'
import type { Ajv, ValidateFunction } from 'ajv'
import { wholePart } from './exact-json.ts'

/** Matches each integer above 2⁵³, but no fraction, no timestamp in microseconds and no ID in quotes. */
const LARGE_INTEGER = /(?:^|[:,[])-?(?:9\d{15}|\d{17})/

/**
 * Keeps large doubles apart from large integers. `JSON.stringify` writes 2.5e16 as 17 digits, which could be an ID and
 * are therefore read as a bigint. With an exponent, it is read as a number again.
 */
export class JsonDoubles {
  readonly #compile: (prepare: (ajv: Ajv) => void) => ValidateFunction
  /** A second validator, which finds the doubles. Few values need it, so it is compiled on demand. */
  #find: ValidateFunction | undefined
  #pointers = new Set<string>()

  constructor(compile: (prepare: (ajv: Ajv) => void) => ValidateFunction) {
    this.#compile = compile
  }

  /** Returns the JSON `text` of a value, with an exponent in each large number whose schema says `number`. */
  withExponents(text: string, value: unknown): string {
    if (!LARGE_INTEGER.test(text)) return text
    const parents = new Map<unknown, string>()
    let doubles: ReadonlySet<string> | undefined
    const isDouble = (pointer: string): boolean => (doubles ??= this.#findDoubles(JSON.parse(text))).has(pointer)
    return JSON.stringify(value, function (this: unknown, key, given: unknown) {
      const part = wholePart(key, given)
      if (typeof part !== 'object' && !isLarge(part)) return part
      const pointer = parents.has(this) ? `${parents.get(this)}/${key.replaceAll('~', '~0').replaceAll('/', '~1')}` : ''
      if (isLarge(part)) return isDouble(pointer) ? rawNumber(part.toExponential()) : part
      parents.set(part, pointer)
      return part
    })
  }

  /** Returns the JSON pointers of the large doubles. Other languages reject an exponent in an `integer`. */
  #findDoubles(value: unknown): ReadonlySet<string> {
    const validate = (type: unknown, part: unknown, _: unknown, where?: { readonly instancePath: string }): true => {
      if (isLarge(part) && [type].flat().includes('number')) this.#pointers.add(where?.instancePath ?? '')
      return true
    }
    // Ajv checks types by itself, so the keyword can be replaced by one that only watches.
    this.#find ??= this.#compile((ajv) =>
      ajv.removeKeyword('type').addKeyword({ keyword: 'type', errors: false, validate }),
    )
    this.#pointers = new Set()
    this.#find(value)
    return this.#pointers
  }
}

function isLarge(part: unknown): part is number {
  return typeof part === 'number' && Math.abs(part) > Number.MAX_SAFE_INTEGER
}
