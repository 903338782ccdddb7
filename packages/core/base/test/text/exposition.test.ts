import { expect, test } from 'vitest'
import { Exposition, type MetricFamily } from '../../src/text/exposition.ts'

const LAG: MetricFamily = {
  name: 'lag',
  type: 'gauge',
  help: 'How far\nbehind, in \\records.',
  labels: ['group', 'partition'],
}
const TOOK: MetricFamily = { name: 'took', type: 'summary', help: 'How long.', labels: [] }

test.each([63, 64, 200])('%i samples of a metric keep their order and their characters', (count) => {
  const into = new Exposition()
  const partitions = Array.from({ length: count }, (_, at) => at)
  for (const at of partitions) into.add(LAG, ['Köln', at], at)
  const lines = [...into.texts()].join('').split('\n').slice(2)
  expect(lines).toEqual([...partitions.map((at) => `lag{group="Köln",partition="${at}"} ${at}`), ''])
})

test('samples are grouped by metric and escaped, and unknown ones are left out', () => {
  const into = new Exposition()
  into.add(LAG, ['a', 0], 1.5)
  into.add(TOOK, [], 0.25, '_sum')
  into.add(LAG, ['a', 1], null)
  into.add(LAG, ['quote " back \\ line \n', 2], Number.POSITIVE_INFINITY)
  into.add(TOOK, [], 3, '_count')
  expect([...into.texts()]).toEqual([
    [
      '# HELP lag How far\\nbehind, in \\\\records.',
      '# TYPE lag gauge',
      'lag{group="a",partition="0"} 1.5',
      'lag{group="quote \\" back \\\\ line \\n",partition="2"} +Inf',
      '',
    ].join('\n'),
    ['# HELP took How long.', '# TYPE took summary', 'took_sum 0.25', 'took_count 3', ''].join('\n'),
  ])
})

test('a metric without samples is left out', () => {
  const into = new Exposition()
  into.add(LAG, ['a', 0], null)
  expect([...into.texts()]).toEqual([])
})
