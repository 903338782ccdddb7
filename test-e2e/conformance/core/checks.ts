// Assertions for the conformance tests. Each throws an error that describes the first difference.
import { setTimeout as sleep } from 'node:timers/promises'
import { byPartition } from './reference-client.ts'
import type { PlainRecord, ReadRecord } from './operations.ts'

/** Thrown when the observed behavior differs from Kafka's. */
export class Difference extends Error {
  constructor(text: string) {
    super(text)
    this.name = 'Difference'
  }
}

/** Throws {@link Difference} if the values differ as JSON. */
export function expectEqual(what: string, actual: unknown, expected: unknown): void {
  const [is, should] = [JSON.stringify(actual), JSON.stringify(expected)]
  if (is !== should) throw new Difference(`${what}: expected ${short(should)}, got ${short(is)}`)
}

export function expectTrue(condition: boolean, text: string): void {
  if (!condition) throw new Difference(text)
}

/**
 * Compares the content of records, their order in each partition, and their offsets, which must be consecutive from
 * `first` on.
 */
export function expectRecords(
  what: string,
  actual: readonly ReadRecord[],
  expected: readonly PlainRecord[],
  first: Readonly<Record<number, number>> = {},
): void {
  const got = byPartition(actual)
  const wanted = byPartition(expected)
  for (const partition of got.keys())
    expectTrue(wanted.has(partition), `${what}: unexpected records in partition ${partition}`)
  for (const [partition, records] of wanted) {
    const own = got.get(partition) ?? []
    const start = first[partition] ?? 0
    expectEqual(
      `${what}, offsets of partition ${partition}`,
      spans(own.map(({ offset }) => offset)),
      spans(records.map((_, at) => start + at)),
    )
    records.forEach((record, at) => expectRecord(`${what}, ${partition}@${start + at}`, own[at] as ReadRecord, record))
  }
}

function expectRecord(where: string, actual: ReadRecord, expected: PlainRecord): void {
  expectEqual(`${where}, key`, plain(actual.key), plain(expected.key))
  expectEqual(`${where}, value`, plain(actual.value), plain(expected.value))
  expectEqual(`${where}, headers`, actual.headers, expected.headers)
  if (expected.timestamp !== undefined) expectEqual(`${where}, timestamp`, actual.timestamp, expected.timestamp)
}

/** Formats offsets as ranges, such as "0-9, 12". */
function spans(offsets: readonly number[]): string {
  const ranges: string[] = []
  for (let at = 0; at < offsets.length;) {
    let end = at
    while (end + 1 < offsets.length && offsets[end + 1] === (offsets[end] as number) + 1) end++
    ranges.push(end === at ? String(offsets[at]) : `${offsets[at]}-${offsets[end]}`)
    at = end + 1
  }
  return ranges.join(', ') || 'none'
}

function plain(bytes: string | null): string | null {
  return bytes === null ? null : Buffer.from(bytes, 'base64').toString('latin1')
}

function short(text: string | undefined): string {
  const whole = text ?? 'nothing'
  return whole.length > 160 ? `${whole.slice(0, 160)}… (${whole.length} characters)` : whole
}

/**
 * Polls `reached`, which returns true when the wait is over and otherwise describes the current state. On timeout,
 * throws {@link Difference} with the last description.
 */
export async function eventually(
  what: string,
  reached: () => Promise<true | string>,
  timeoutMs = 30_000,
  everyMs = 100,
): Promise<void> {
  const deadline = Date.now() + timeoutMs
  for (;;) {
    const state = await reached()
    if (state === true) return
    if (Date.now() > deadline)
      throw new Difference(`timed out after ${timeoutMs / 1000} s waiting for ${what}: ${state}`)
    await sleep(everyMs)
  }
}

/** Checks that an operation fails with an expected error. */
export async function expectRejected(what: string, attempt: Promise<unknown>, reason: RegExp): Promise<void> {
  const outcome = await attempt.then(
    () => null,
    (error: unknown) => (error instanceof Error ? error.message : String(error)),
  )
  if (outcome === null) throw new Difference(`${what} was accepted, but should have failed`)
  expectTrue(reason.test(outcome), `${what} failed with "${outcome}", expected ${String(reason)}`)
}
