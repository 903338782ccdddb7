import { asBuffer, type Draw } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'
import { assertInvariant } from '../../invariants/assert-invariant.ts'

const VALUE_LETTERS = 12
const LETTERS = 'GHIJKLMNOPQRSTUVWXYZ'.split('')

export interface Write {
  readonly person: string
  /** Random letters, which LZ4 leaves as they are. A search of the bytes thus finds them in any kind of file. */
  readonly value: string
  /** The partition and offset, once the write is acknowledged. */
  position: string | null
  isCommitted: boolean
  mayBeErased: boolean
}

/** Knows which records must be gone, and which must stay. */
export class ErasureLedger {
  readonly writes: Write[] = []
  /** The values that were acknowledged before each recorded erasure was requested, by its ID. */
  readonly erasures = new Map<string, readonly string[]>()
  /** The values of the erasures that have a receipt. */
  readonly #gone = new Set<string>()
  /** The persons with an erasure whose outcome is unknown, so that it may still take effect. */
  readonly #unsure = new Set<string>()

  begin(person: string, draw: Draw): Write {
    const value = Array.from({ length: VALUE_LETTERS }, () => draw.pick(LETTERS)).join('')
    const write = { person, value, position: null, isCommitted: false, mayBeErased: this.#unsure.has(person) }
    this.writes.push(write)
    return write
  }

  /** Calls `request`, which resolves with the ID of the person's erasure. */
  async erase(person: string, request: () => Promise<string>): Promise<void> {
    const own = this.writes.filter((write) => write.person === person)
    const acknowledged = own.flatMap(({ position, value }) => (position === null ? [] : [value]))
    const wasUnsure = this.#unsure.has(person)
    for (const write of own) write.mayBeErased = true
    this.#unsure.add(person)
    this.erasures.set(await request(), acknowledged)
    if (!wasUnsure) this.#unsure.delete(person)
  }

  /** Notes a receipt. Returns false if that erases no further value. */
  finished(id: string): boolean {
    const { size } = this.#gone
    for (const value of this.erasures.get(id) ?? []) this.#gone.add(value)
    return this.#gone.size > size
  }

  get hasReceipts(): boolean {
    return this.#gone.size > 0
  }

  valuesOf(isWanted: (id: string) => boolean): ReadonlySet<string> {
    return new Set([...this.erasures].flatMap(([id, values]) => (isWanted(id) ? values : [])))
  }

  /** Returns one of the values that the bytes contain. By default, these are the values with a receipt. */
  find(bytes: Uint8Array, values: ReadonlySet<string> = this.#gone): string | undefined {
    for (const [letters] of asBuffer(bytes)
      .toString('latin1')
      .matchAll(/[G-Z]{12,}/g))
      for (let at = 0; at + VALUE_LETTERS <= letters.length; at++) {
        const value = letters.slice(at, at + VALUE_LETTERS)
        if (values.has(value)) return value
      }
    return undefined
  }

  /** Checks the committed records. Unless the run `isLossless`, records may be missing. */
  check(records: readonly ConsumedRecord[], isLossless: boolean): void {
    const values = new Map<string, string>()
    for (const { partition, offset, value } of records) {
      const erased = value === null ? undefined : this.find(value)
      assertInvariant(
        erased === undefined,
        'erased-is-gone',
        () => `a consumer reads ${erased} at ${partition}@${offset}`,
      )
      if (value !== null) values.set(`${partition}@${offset}`, asBuffer(value).toString().trim())
    }
    const written = new Map(this.writes.map((write) => [write.value, write]))
    for (const [position, value] of values)
      assertInvariant(
        written.has(value) && (!isLossless || (written.get(value)?.position ?? position) === position),
        'others-are-unchanged',
        () => `${position} has ${value}, which was not written there`,
      )
    for (const { person, value, position, isCommitted, mayBeErased } of isLossless ? this.writes : [])
      assertInvariant(
        !isCommitted || mayBeErased || position === null || values.get(position) === value,
        'others-are-unchanged',
        () => `${value} of ${person} was acknowledged at ${position} and not erased, but is not there`,
      )
  }
}
