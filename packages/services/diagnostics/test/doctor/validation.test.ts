import type { InvalidRecordsReport, InvalidRecordWriter } from '@millrace/base'
import type { TopicMetadata } from '@millrace/client'
import { expect, test } from 'vitest'
import { checkValidation, type ValidationReport } from '../../src/index.ts'

const ADMIN = { listTopics: async () => [{ name: 'orders' } as TopicMetadata] }

function writer(change: Partial<InvalidRecordWriter> = {}): InvalidRecordWriter {
  return {
    topic: 'orders',
    partition: 0,
    principal: 'User:ann',
    clientId: 'import',
    address: '192.0.2.7',
    outcome: 'reported',
    reason: 'the value has no schema ID',
    records: 1,
    firstOffset: 4,
    lastOffset: 4,
    firstAtMs: 1,
    lastAtMs: 1,
    ...change,
  }
}

function node(broker: number, change: Partial<InvalidRecordsReport>): ValidationReport {
  const body = JSON.stringify({ broker, unavailable: null, writers: [], unchecked: [], ...change })
  return { node: broker, url: `http://node-${broker}`, invalidRecords: { status: 200, body } }
}

test('the reports of all brokers add up to one result for each writer, with its latest record', async () => {
  const later = writer({ partition: 1, records: 2, lastOffset: 9, lastAtMs: 2 })
  expect(await checkValidation(ADMIN, [node(1, { writers: [writer()] }), node(2, { writers: [later] })])).toMatchObject(
    [
      {
        severity: 'warning',
        message: expect.stringMatching(
          /^Topic orders has stored 3 invalid records from User:ann \(client import at 192.0.2.7\). The last one was written at offset 9 of partition 1, .* ago: the value has no schema ID. The first in that partition is at offset 4.$/,
        ),
        fix: expect.stringContaining('millrace consume orders --partition 1 --from offset:9 --count 1'),
      },
    ],
  )
})

test('the writers of a topic that the user may not describe are left out', async () => {
  const nodes = [node(1, { writers: [writer({ topic: 'salaries' })] })]
  expect(await checkValidation(ADMIN, nodes)).toMatchObject([{ severity: 'ok' }])
})

test('a broker that cannot validate is a problem, a silent one a warning, and an older one neither', async () => {
  const silent = { ...node(2, {}), invalidRecords: null }
  const older = { ...node(3, {}), invalidRecords: { status: 404, body: '{}' } }
  expect(await checkValidation(ADMIN, [node(1, { unavailable: 'no leader' }), silent, older])).toMatchObject([
    { severity: 'problem', message: expect.stringContaining('Broker 1 cannot validate records: no leader.') },
    { severity: 'warning', message: expect.stringContaining('Broker 2 did not report') },
  ])
  expect(await checkValidation(ADMIN, [older])).toEqual([])
})

test('a topic that has stored records unchecked is not reported as clean', async () => {
  const unchecked = ['orders', 'salaries'].map((topic) => ({ topic, records: 5, reason: 'busy', lastAtMs: 1 }))
  expect(await checkValidation(ADMIN, [node(1, { unchecked }), node(2, { unchecked })])).toMatchObject([
    {
      severity: 'warning',
      message: expect.stringMatching(/^Topic orders has stored 10 records unchecked.* ago: busy/),
    },
  ])
})
