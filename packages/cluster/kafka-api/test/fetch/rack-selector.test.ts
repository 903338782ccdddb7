import { describe, expect, test } from 'vitest'
import { fetch, fill, harness } from '../harness.ts'
import type { FetchedPartition as PartitionResponse } from '../harness.ts'

describe('Fetch from a consumer with a rack', () => {
  const RACK_AWARE = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

  function racks(properties: Readonly<Record<string, string>> = { 'replica.selector.class': RACK_AWARE }) {
    const made = harness({ properties, config: { rack: 'rack-1' } })
    for (const id of [2, 3, 4]) made.broker.image.addBroker(id, { rack: id === 4 ? 'rack-4' : 'near' })
    const [replica] = made.broker.topic('t')
    if (replica === undefined) throw new Error('no replica')
    fill(made.connect(), 't', 3)
    const at = (brokerId: number, durableEnd: number) => ({ brokerId, durableEnd, logStart: 0 })
    const client = made.connect()
    const ask = (rackId: string, change: { version?: number; offset?: number } = {}): PartitionResponse => {
      const { version = 11, offset = 0 } = change
      return fetch(client, [{ topic: 't', offset }], {
        version,
        rackId,
        maxWaitMs: 60_000,
        minBytes: 1,
      })[0] as PartitionResponse
    }
    return { ...made, replica, at, ask }
  }

  test('names the follower in that rack with the most records, at once and without returning records', () => {
    const { replica, at, ask } = racks()
    replica.inSync = [at(2, 2), at(3, 3), at(4, 3)]
    expect(ask('near')).toMatchObject({
      errorCode: 0,
      preferredReadReplica: 3,
      highWatermark: 3,
      records: new Uint8Array(0),
    })
    expect(ask('near', { offset: 3 })).toMatchObject({ preferredReadReplica: 3 })
    replica.inSync = [at(3, 3), at(2, 3)]
    expect(ask('near', { version: 17 }).preferredReadReplica).toBe(3)
  })

  test.each([
    ['demoted', -1],
    ['probation', 2],
  ] as const)('with a follower at the stage %s names replica %d', (stage, expected) => {
    const { broker, replica, ask } = racks()
    broker.image.addBroker(2, { rack: 'near', demotion: { stage, cause: 'disk', sinceMs: 0, probationMs: 0 } })
    replica.inSync = [{ brokerId: 2, durableEnd: 3, logStart: 0 }]
    expect(ask('near').preferredReadReplica).toBe(expected)
  })

  test('is served by the leader when it has the same rack, or no in-sync follower has', () => {
    const { broker, replica, at, ask } = racks()
    replica.inSync = [at(2, 3)]
    const served = (rack: string, version = 11): boolean => {
      const { preferredReadReplica, records } = ask(rack, { version })
      return preferredReadReplica === -1 && (records?.length ?? 0) > 0
    }
    expect(['rack-1', 'elsewhere', '', 'rack-4'].map((rack) => served(rack))).toEqual([true, true, true, true])
    expect(served('near')).toBe(false)
    broker.image.addBroker(2, { rack: 'near', fenced: true })
    expect(served('near')).toBe(true)
    broker.image.addBroker(2, { rack: 'near', endpoints: [] })
    expect(served('near')).toBe(true)
  })

  test('is served by the leader up to version 10, and without replica.selector.class', () => {
    for (const [properties, version] of [
      [undefined, 10],
      [{}, 11],
      [{ 'replica.selector.class': 'org.apache.kafka.common.replica.LeaderSelector' }, 11],
    ] as const) {
      const { replica, at, ask } = racks(properties)
      replica.inSync = [at(2, 3)]
      expect(ask('near', { version })).toMatchObject({ preferredReadReplica: -1 })
      expect(ask('near', { version }).records?.length).toBeGreaterThan(0)
    }
  })
})
