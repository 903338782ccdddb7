import type { SeededRandom } from '@millrace/runtime'

/**
 * A test value in three forms: the serializer's input, the expected JSON for display, and the expected decoded value.
 * None of them is computed by the code under test.
 */
export interface Sample {
  /** The input for a serializer in another language: Protobuf JSON, or for Avro a list that begins with the type. */
  readonly given: unknown
  /** The JSON that is displayed to users. */
  readonly shown: string
  /** The value that the client's deserializer returns. */
  readonly program: unknown
}

/** A schema with sample values. */
export interface RandomCase {
  readonly schema: string
  /** The full name of the message, for Protobuf. */
  readonly message?: string
  readonly samples: readonly Sample[]
}

const TEXTS = ['', 'null', 'Müller', '😀', 'a"b\\\n', '12.50', '2026-01-31', '\uFFFD', 'tea']
const DOUBLES = [0, 0.1, 19.99, -1.5e-7, 1e21, 5e-324, Number.MAX_VALUE, 2 ** 53 + 2]

/** Generates random primitive values, biased toward the limits of their types. */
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

  /** Returns a unique number for use in a name. */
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

  /** Returns a number with at most six digits, which always survives a round trip through a 32-bit float. */
  float(): number {
    return Number(`${this.below(1_999_999) - 999_999}e${this.below(40) - 25}`)
  }

  /** Returns a timestamp between the years 1875 and 2096. */
  timeMs(): number {
    return this.below(7e12) - 3e12
  }
}

/** Converts an integer as deserializers do: to a number if that is safe, otherwise to a bigint. */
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

/** A sample whose input, displayed and decoded forms are all the same. */
export function same(value: unknown): Sample {
  return { given: value, shown: JSON.stringify(value), program: value }
}

/**
 * Normalizes a decoded value for comparison. Objects become plain objects. Field names are lowercased and lose their
 * underscores, because their spelling depends on how the Protobuf schema was registered.
 */
export function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  if (value instanceof Uint8Array) return Buffer.from(value)
  if (Array.isArray(value)) return value.map(comparable)
  const parts = Object.entries(value).map(([name, part]) => [name.replaceAll('_', '').toLowerCase(), comparable(part)])
  return Object.fromEntries(parts)
}
