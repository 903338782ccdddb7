import { json } from '@millrace/client'
import { aggregator, bigintSum, decimal, decimalSum, streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { Random } from '../model/random.ts'

interface Usage {
  readonly cost?: string | number | null
  readonly bytes?: bigint | number
}

const SUMS = { cost: decimalSum(({ cost }: Usage) => cost), bytes: bigintSum(({ bytes }: Usage) => bytes) }

it('computes with decimals as with their integers of millionths', () => {
  const random = new Random(1)
  const draw = (): bigint => BigInt(random.int(-1e9, 1e9)) * 10n ** BigInt(random.int(0, 15))
  const units = (text: string, places: number): bigint => BigInt(decimal.round(text, places).replace('.', ''))
  for (let round = 0; round < 500; round++) {
    const [a, b] = [draw(), draw()]
    expect(units(decimal.add(`${a}e-6`, `${b}e-6`), 6)).toBe(a + b)
    expect(units(decimal.subtract(`${a}e-6`, b), 6)).toBe(a - b * 1_000_000n)
    expect(units(decimal.multiply(`${a}e-6`, `${b}e-6`), 12)).toBe(a * b)
  }
})

it('writes the shortest form, and rounds a half away from zero', () => {
  const sums = [decimal.add(0.1, 0.2), decimal.add('1.50', '-1.5'), decimal.add('.5', '+99.5'), decimal.add(1e-7, 1e21)]
  expect(sums).toEqual(['0.3', '0', '100', '1000000000000000000000.0000001'])
  const rounded = ['1.005', '-1.005', '-0.004', '2', '0.995', '1e2'].map((value) => decimal.round(value, 2))
  expect(rounded).toEqual(['1.01', '-1.01', '0.00', '2.00', '1.00', '100.00'])
  expect(() => decimal.round('1', -1)).toThrow('needs a number of places')
})

it('keeps exact totals through a restart, a repartition and a custom state', () => {
  const app = streams('sums')
  const own = aggregator({
    start: () => ({ n: 0n, cost: '0' }),
    add: ({ n, cost }, usage: Usage) => ({ n: n + 1n, cost: decimal.add(cost, usage.cost ?? 0) }),
  })
  const usage = app.stream('usage', { value: json<Usage>() }).keyBy(() => 'all')
  usage.aggregate('totals', { ...SUMS, own }).to('out')
  const driver = testDriver(app)
  const values = [{ cost: 0.1, bytes: 1 }, { cost: '0.20', bytes: 2 ** 53 }, {}, { cost: '1e20', bytes: 2n ** 64n }]
  for (const value of values) {
    driver.topic('usage').send({ value })
    driver.restart()
  }
  const [cost, bytes] = ['100000000000000000000.3', 2n ** 64n + 2n ** 53n + 1n]
  expect(driver.store('totals').get('all')).toEqual({ cost, bytes, own: { n: 4n, cost } })
  expect(driver.topic('out').readValues().at(-1)).toEqual({ cost, bytes, own: { n: 4, cost } })
})

it('subtracts the old row of a table exactly', () => {
  const app = streams('sums')
  const rows = app.table('rows', { value: json<Usage>() })
  rows.groupBy(() => 'all').aggregate('totals', SUMS)
  const driver = testDriver(app)
  driver.topic('rows').send({ key: 'a', value: { cost: '0.1', bytes: 1 } })
  driver.topic('rows').send({ key: 'b', value: { cost: '1000000000000000000.001', bytes: 2n ** 64n + 1n } })
  driver.restart()
  driver.topic('rows').send({ key: 'b', value: { cost: 2, bytes: 2 } })
  expect(driver.store('totals').get('all')).toEqual({ cost: '2.1', bytes: 3n })
})

it.each([
  [{ cost: '1,5' }, "such as '12.50', not 1,5"],
  [{ cost: '' }, 'not an empty string'],
  [{ cost: [1] }, 'not an object'],
  [{ cost: '1e999999999' }, 'at most 1000 digits'],
  [{ cost: '9'.repeat(1000) }, 'a decimal result has more than 1000 digits'],
  [{ cost: 0.1 + 0.2 }, 'may have been rounded'],
  [{ bytes: 1.5 }, 'needs an exact integer, not 1.5'],
  [{ bytes: '1' }, 'not a value of the type string'],
])('a bad value fails, and leaves the totals usable (%#)', (value, message) => {
  const app = streams('sums')
  app.stream('usage', { value: json<Usage>() }).aggregate('totals', SUMS)
  const errors: string[] = []
  const driver = testDriver(app, { onError: (error) => void errors.push(error.message) })
  for (const one of [{ cost: 1, bytes: 1 }, value, { cost: 1, bytes: 1 }])
    driver.topic('usage').send({ key: 'a', value: one })
  expect(errors).toEqual([expect.stringContaining(message)])
  expect(driver.store('totals').get('a')).toEqual({ cost: '2', bytes: 2n })
})
