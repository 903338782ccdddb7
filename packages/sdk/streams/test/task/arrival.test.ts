import { json } from '@millrace/client'
import { count, type Stream, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import type { SubTopology } from '../../src/graph/topology.ts'
import { markerHeaders } from '../../src/task/event-time.ts'
import type { OutputRecord, TaskHost } from '../../src/task/task-options.ts'
import { Task } from '../../src/task/task.ts'

const START = Date.UTC(2026, 0, 1)
const COMMIT_MS = 100
/** The time that committed records take to reach the downstream task. */
const TRANSIT_MS = 50
const TOPIC = 'counting-counts-repartition'

function taskOf(subTopology: SubTopology | undefined, send: (record: OutputRecord) => void): Task {
  if (subTopology === undefined) throw new Error('the topology lacks a part')
  const host: TaskHost = {
    read: () => undefined,
    keys: () => [],
    global: () => expect.unreachable(),
    send,
    failed: (error) => {
      throw error
    },
  }
  const options = { application: 'counting', partition: 0, idleMs: 10_000, cacheBytes: 1 << 20, commitMs: COMMIT_MS }
  return new Task({ ...options, subTopology, host, now: START, writers: { [TOPIC]: ['0_0'] } })
}

it('with arrival time, a delay between sub-topologies does not make records late', () => {
  const app = streams('counting')
  const input = app.stream('in', { value: json<number>(), at: 'arrival' }) as Stream<string, number>
  const windows = input.keyBy((value) => `${value}`).window({ tumbling: '1s' })
  windows.aggregate('counts', { n: count() }, { emit: 'onClose' }).to('out')

  const [before, behind] = app.topology().parts
  const written: OutputRecord[] = []
  const results: OutputRecord[] = []
  const first = taskOf(before, (record) => written.push(record))
  const second = taskOf(behind, (record) => results.push(record))
  const onTheWay: { readonly at: number; readonly records: readonly OutputRecord[] }[] = []
  const received = {
    topic: 'in',
    partition: 0,
    offset: 0,
    timestamp: 0,
    key: null,
    value: Buffer.from('1'),
    headers: [],
  }
  let sent = 0
  for (let now = START; now < START + 20_000; now += 10) {
    first.advance(now)
    second.advance(now)
    // Alternate two seconds of records with two seconds of silence.
    if (now % 4000 < 2000 && now < START + 15_000) {
      first.process(received)
      sent++
    }
    if (now % COMMIT_MS === 0) {
      for (const { topic, marker } of first.takeMarkers())
        written.push({ topic, key: null, value: null, headers: markerHeaders(marker), timestamp: now })
      onTheWay.push({ at: now + TRANSIT_MS, records: written.splice(0) })
    }
    while ((onTheWay[0]?.at ?? Infinity) <= now)
      for (const record of onTheWay.shift()?.records ?? []) second.process({ ...record, partition: 0, offset: 0 })
  }
  expect(second.counters()['counts']).toEqual({})
  const counts = results.map(({ value }) => json<{ n: number }>().decode(value as Uint8Array).n)
  expect(counts.reduce((sum, n) => sum + n, 0)).toBe(sent)
  expect(counts).toHaveLength(8)
})
