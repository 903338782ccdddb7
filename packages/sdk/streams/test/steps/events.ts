import { type Arbitrary, array, constant, constantFrom, integer, oneof, record } from 'fast-check'

/** A test record. Records arrive in list order, which need not be timestamp order. */
export interface Event {
  readonly key: string
  readonly value: number
  readonly time: number
}

export const START = Date.UTC(2026, 0, 1)

/** Generates random records for a few keys, on average `stepMs` apart and up to `latestMs` late. */
export function events({
  latestMs,
  stepMs = 1000,
}: {
  readonly latestMs: number
  readonly stepMs?: number
}): Arbitrary<Event[]> {
  const event = record({
    key: constantFrom('a', 'b', 'c'),
    value: integer({ min: 0, max: 9 }),
    step: integer({ min: 0, max: 2 * stepMs }),
    late: oneof(constant(0), integer({ min: 0, max: latestMs })),
  })
  return array(event, { minLength: 1, maxLength: 60 }).map((list) => {
    let now = START
    return list.map(({ key, value, step, late }) => {
      now += step
      return { key, value, time: now - late }
    })
  })
}

export function byKey<T extends { readonly key: string }>(list: readonly T[]): ReadonlyMap<string, readonly T[]> {
  const groups = new Map<string, T[]>()
  for (const item of list) groups.set(item.key, [...(groups.get(item.key) ?? []), item])
  return groups
}

/** Serializes and sorts a list, so that comparisons ignore its order. */
export function sorted(list: readonly unknown[]): string[] {
  return list.map((item) => JSON.stringify(item)).sort()
}
