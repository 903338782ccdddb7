import type { SeededRandom } from '@millrace/runtime'

/** One value in the forms in which programs give and get it. None of them is computed by the product. */
export interface Sample {
  /** For a serializer in another language: Protobuf's own JSON, and for Avro a list that begins with the type. */
  readonly given: unknown
  /** The JSON that people see. */
  readonly shown: string
  /** What the client's format returns. */
  readonly program: unknown
}

/** A schema with values. */
export interface RandomCase {
  readonly schema: string
  /** The full name of the message, for Protobuf. */
  readonly message?: string
  readonly samples: readonly Sample[]
}

const TEXTS = ['', 'null', 'Müller', '😀', 'a"b\\\n', '12.50', '2026-01-31', '\uFFFD', 'tea']
const DOUBLES = [0, 0.1, 19.99, -1.5e-7, 1e21, 5e-324, Number.MAX_VALUE, 2 ** 53 + 2]

/** Draws the parts of values, often at the edges of their types. */
export class Draws {
  private readonly random: SeededRandom
  private names = 0

  constructor(random: SeededRandom) {
    this.random = random
  }

  below(count: number): number {
    return this.random.below(count)
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T
  }

  several<T>(min: number, max: number, draw: (at: number) => T): T[] {
    return Array.from({ length: min + this.below(max - min + 1) }, (_, at) => draw(at))
  }

  /** A number that no other name has. */
  next(): number {
    return ++this.names
  }

  text(): string {
    return this.pick(TEXTS)
  }

  bytes(length = this.below(6)): Buffer {
    const bytes = Buffer.alloc(length)
    this.random.fill(bytes)
    return bytes
  }

  integer(bits: 32 | 64, sign: 'signed' | 'unsigned' = 'signed'): bigint {
    const any = this.bytes(8).readBigInt64BE() >> BigInt(this.below(64))
    const value = this.pick([any, any, 0n, -1n, 1n << BigInt(bits - 1), (1n << BigInt(bits - 1)) - 1n, 2n ** 53n + 1n])
    return sign === 'signed' ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value)
  }

  double(): number {
    const any = this.bytes(8).readDoubleBE()
    return Number.isFinite(any) && this.below(2) === 0 ? any : this.pick(DOUBLES)
  }

  /** Every float tells six digits apart, so this is the shortest form of its float. */
  float(): number {
    return Number(`${this.below(1_999_999) - 999_999}e${this.below(40) - 25}`)
  }

  /** Milliseconds between 1875 and 2096. */
  timeMs(): number {
    return this.below(7e12) - 3e12
  }
}

/** An integer as programs get it. */
export function narrowed(integer: bigint): number | bigint {
  return Number.isSafeInteger(Number(integer)) ? Number(integer) : integer
}

export function bytesText(bytes: Buffer): string {
  return `{"base64":"${bytes.toString('base64')}"}`
}

export function listOf(parts: readonly Sample[]): Sample {
  return {
    given: parts.map(({ given }) => given),
    shown: `[${parts.map(({ shown }) => shown).join()}]`,
    program: parts.map(({ program }) => program),
  }
}

export function objectOf(parts: readonly (readonly [string, Sample])[]): Sample {
  return {
    given: Object.fromEntries(parts.map(([name, { given }]) => [name, given])),
    shown: `{${parts.map(([name, { shown }]) => `${JSON.stringify(name)}:${shown}`).join()}}`,
    program: Object.fromEntries(parts.map(([name, { program }]) => [name, program])),
  }
}

/** A value that is the same in all forms. */
export function same(value: unknown): Sample {
  return { given: value, shown: JSON.stringify(value), program: value }
}

/** A program's value with plain objects, and with names that do not depend on the form in which a Protobuf schema was registered. */
export function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  if (value instanceof Uint8Array) return Buffer.from(value)
  if (Array.isArray(value)) return value.map(comparable)
  const parts = Object.entries(value).map(([name, part]) => [name.replaceAll('_', '').toLowerCase(), comparable(part)])
  return Object.fromEntries(parts)
}
