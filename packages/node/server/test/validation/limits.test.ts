import type { Uuid } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { SchemaFinding } from '@millrace/kafka-api'
import { MemoryLogger, SystemClock } from '@millrace/runtime'
import { expect, test } from 'vitest'
import { CheckBudget } from '../../src/validation/check-budget.ts'
import { InvalidWriters } from '../../src/validation/invalid-writers.ts'

const MIB = 2 ** 20
const writer = (principal: string, clientId: string) => ({ principal, clientId, address: '10.0.0.1' })

test.each(['refuse', 'report'] as const)('a flood with random client IDs leaves room for others (%s)', (mode) => {
  const budget = new CheckBudget()
  const claims = Array.from({ length: 100 }, (_, at) => budget.claim(writer('User:flood', `${at}`), MIB, mode))
  const admitted = claims.filter((release) => release !== null)
  expect(admitted.length).toBeLessThanOrEqual(16)
  expect(budget.claim(writer('User:shop', 'web'), MIB, mode)).not.toBeNull()
  for (const release of admitted) release()
  expect(budget.claim(writer('User:flood', 'again'), MIB, mode)).not.toBeNull()
})

test('a batch above the limit is admitted when nothing else waits', () => {
  expect(new CheckBudget().claim(writer('User:shop', 'web'), 40 * MIB, 'refuse')).not.toBeNull()
})

test('batches that wait get room in order, unless they have given up', () => {
  const budget = new CheckBudget()
  const shop = writer('User:shop', 'web')
  let release = budget.claim(shop, 40 * MIB, 'refuse')
  const granted: number[] = []
  const stops = [0, 1, 2].map((at) =>
    budget.wait({
      writer: shop,
      recordBytes: 40 * MIB,
      granted: (next) => {
        granted.push(at)
        release = next
      },
    }),
  )
  stops[1]?.()
  release?.()
  expect(granted).toEqual([0])
  release?.()
  expect(granted).toEqual([0, 2])
})

test('a flood of writers is bounded, logged once, and pushes out nobody else', () => {
  const topicId = 'orders' as Uuid
  const log = new MemoryLogger()
  const broker = { image: { topics: new Map([[topicId, { name: 'orders' }]]) } } as unknown as BrokerContext
  const writers = new InvalidWriters({ clock: new SystemClock(), log }, broker)
  const finding: Omit<SchemaFinding, 'writer'> = {
    topic: 'orders',
    topicId,
    partition: 0,
    mode: 'refuse',
    verdict: { outcome: 'invalid', errors: [{ index: 0, message: 'bad' }], count: 1, lastIndex: 0 },
    recordCount: 1,
    baseOffset: null,
  }
  writers.add({ ...finding, writer: writer('User:shop', 'web') })
  for (let at = 0; at < 600; at++) writers.add({ ...finding, writer: writer('User:flood', `${at}`) })
  const listed = writers.list()
  expect([listed.length, listed[0]?.clientId, listed.at(-1)?.clientId]).toEqual([500, '599', 'web'])
  expect(log.lines).toMatchObject([{ fields: { principal: 'User:shop', clientId: 'web', host: '10.0.0.1' } }])
})

test('records that were stored unchecked are listed, but not those whose producer must retry', () => {
  const topicId = 'orders' as Uuid
  const broker = { image: { topics: new Map([[topicId, { name: 'orders' }]]) } } as unknown as BrokerContext
  const writers = new InvalidWriters({ clock: new SystemClock(), log: new MemoryLogger() }, broker)
  const verdict = { outcome: 'unchecked', reason: 'busy' } as const
  const finding = { topic: 'orders', topicId, partition: 0, verdict, recordCount: 3, baseOffset: null }
  for (const mode of ['report', 'refuse', 'report'] as const)
    writers.add({ ...finding, mode, writer: writer('User:shop', 'web') })
  expect(writers.unchecked()).toMatchObject([{ topic: 'orders', records: 6, reason: 'busy' }])
})
