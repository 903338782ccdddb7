import { hasJsonNumber } from '@millrace/base'
import type { Ajv, ValidateFunction } from 'ajv'
import { parseExactly } from './exact-json.ts'

type Container = Record<string, unknown>

/**
 * Parses the JSON of records. A large integer becomes a bigint, unless its schema says `number` and a JavaScript number
 * is written with these very digits, as 2.5e16 is.
 */
export class JsonDoubles {
  readonly #compile: (prepare: (ajv: Ajv) => void) => ValidateFunction
  /** A second validator, which finds the doubles. Few records need it, so it is compiled on demand. */
  #find: ValidateFunction | undefined
  #pointers: string[] = []

  constructor(compile: (prepare: (ajv: Ajv) => void) => ValidateFunction) {
    this.#compile = compile
  }

  /** Returns the exact value of a text, for which `JSON.parse` has returned `rounded`. */
  parse(text: string, rounded: unknown): unknown {
    if (!hasJsonNumber(text, 'long')) return rounded
    const root: Container = { '': parseExactly(text) }
    for (const pointer of this.#findDoubles(rounded)) {
      const names = pointer.split('/').map((name) => name.replaceAll('~1', '/').replaceAll('~0', '~'))
      const name = names.pop() as string
      const parent = names.reduce((part, each) => part[each] as Container, root)
      const exact = parent[name]
      if (typeof exact === 'bigint' && String(Number(exact)) === String(exact)) parent[name] = Number(exact)
    }
    return root['']
  }

  /** Returns the JSON pointers of the large numbers whose schema allows fractions. */
  #findDoubles(value: unknown): readonly string[] {
    // Ajv checks types by itself, so the keyword can be replaced by one that only watches.
    this.#find ??= this.#compile((ajv) =>
      ajv.removeKeyword('type').addKeyword({
        keyword: 'type',
        errors: false,
        validate: (types: unknown, part: unknown, _schema: unknown, where?: { readonly instancePath: string }) => {
          const isLarge = typeof part === 'number' && Math.abs(part) > Number.MAX_SAFE_INTEGER
          if (isLarge && [types].flat().includes('number')) this.#pointers.push(where?.instancePath ?? '')
          return true
        },
      }),
    )
    this.#pointers = []
    this.#find(value)
    return this.#pointers
  }
}
