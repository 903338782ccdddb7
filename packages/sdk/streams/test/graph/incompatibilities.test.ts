import { json } from '@millrace/client'
import { type App, count, type Description, type Stream, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { describe } from '../../src/graph/describe.ts'
import { nextVersion, type StoredVersion } from '../../src/graph/history.ts'
import { Lineage } from '../../src/graph/lineage.ts'
import { buildOutline } from '../../src/graph/outline.ts'
import { abandonedTopics, findIncompatibilities } from '../../src/graph/incompatibilities.ts'

type Read = (...topics: string[]) => Stream<string, string>
type Declare = (read: Read, app: App) => unknown

function program(declare: Declare): Description {
  const app = streams('shop')
  declare((...topics) => app.stream(topics, { value: json<string>() }) as Stream<string, string>, app)
  return app.describe('json')
}

const n = { n: count() }
const rekeyed = (stream: Stream<string, string>): Stream<string, string> => stream.keyBy((value) => value)
const total =
  (...topics: string[]): Declare =>
  (read) =>
    read(...topics).aggregate('x', n)
const totalByValue =
  (topic: string): Declare =>
  (read) =>
    rekeyed(read(topic)).aggregate('x', n)
const days =
  (zone: string): Declare =>
  (read) =>
    read('a').window({ tumbling: '1d', zone }).aggregate('x', n, { emit: 'onClose' })
const pairs =
  (left: string, right: string, kind: 'inner' | 'left' = 'inner'): Declare =>
  (read) =>
    rekeyed(read(left)).join('x', rekeyed(read(right)), { within: '1m', kind }, () => 1)
const groups =
  (topic: string): Declare =>
  (_, app) => {
    const [a, b] = [app.table('a'), app.table('b')]
    return (topic === 'a' ? a : b).groupBy(() => 'all').aggregate('x', n)
  }

it.each<[string, Declare, Declare]>([
  ['it read a and reads b now', total('a'), total('b')],
  ['it read a and reads shop-x-repartition now', total('a'), totalByValue('a')],
  ['it read shop-x-repartition and reads a now', totalByValue('a'), total('a')],
  ['zone was Europe/Berlin and is Asia/Tokyo now', days('Europe/Berlin'), days('Asia/Tokyo')],
  ['its sides were swapped', pairs('a', 'b'), pairs('b', 'a')],
  ['it aggregated the table a and aggregates the table b now', groups('a'), groups('b')],
  ['kind was inner and is left now', pairs('a', 'b'), pairs('a', 'b', 'left')],
])('refuses a step even with dropState: %s', (why, before, after) => {
  expect(findIncompatibilities(program(before), program(after), ['x'])).toMatchObject([
    { step: 'x', why: expect.stringContaining(why) as string },
  ])
})

it.each<[string, Declare, Declare]>([
  ['another input is merged in', total('a'), total('b', 'a')],
  ['one of its inputs is taken away', total('a', 'b'), total('b')],
  [
    'a filter is put before it',
    total('a'),
    (read) =>
      read('a')
        .filter(() => true)
        .aggregate('x', n),
  ],
  ['another topic is read before keyBy', totalByValue('a'), totalByValue('b')],
  ['it groups a table that exists', (_, app) => app.table('a'), groups('a')],
  ['it is new together with its table', (read) => read('c').to('d'), groups('a')],
])('accepts a step if %s', (_, before, after) => {
  expect(findIncompatibilities(program(before), program(after), [])).toEqual([])
})

it.each([total('a', 'b'), days('Asia/Tokyo'), pairs('a', 'b'), groups('a')])(
  'accepts the same program, and its outline: %#',
  (declare) => {
    const description = program(declare)
    expect(findIncompatibilities(description, description, [])).toEqual([])
    expect(describe(buildOutline(description))).toEqual(description)
  },
)

it('finds internal topics whose remaining records would never be processed', () => {
  const direct = program((read) => read('a').to('out'))
  expect(
    abandonedTopics(
      program((read) => read('a').repartition('x').to('out')),
      direct,
    ),
  ).toEqual(['shop-x-repartition'])
  expect(
    abandonedTopics(
      program((read) => rekeyed(read('a')).aggregate('x', n).to('out')),
      direct,
    ),
  ).toEqual([])
})

it('reports which steps would count records twice', () => {
  const counting = (declare: Declare): string[] =>
    new Lineage(program(declare)).countingFrom('a').map(({ name }) => name)
  expect(counting(totalByValue('a'))).toEqual(['x'])
  expect(counting(groups('a'))).toEqual([])
  expect(counting((_, app) => app.table('a').changes().aggregate('x', n))).toEqual(['x'])
})

it('a re-added step starts empty if its inputs were processed while it was absent', () => {
  const after = (lastAtWork: number): StoredVersion | null =>
    [total('a'), (read: Read) => read('a').to('out'), total('a')].reduce<StoredVersion | null>(
      (stored, declare) => nextVersion(program(declare), stored, () => lastAtWork),
      null,
    )
  expect(after(2)?.history.since).toEqual({ x: 3 })
  expect(after(1)?.history.since).toEqual({})
})
