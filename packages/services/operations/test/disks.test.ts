import type { Client } from '@millrace/client'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { BrokerDisks } from '../src/disks.ts'

const REPLICA = { topic: 't', partition: 0, bytes: 100, moving: false }

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => void vi.useRealTimers())

/**
 * Runs a disk move against a fake broker. Each poll advances the clock by four minutes, and reports the next value of
 * `sizes` as the bytes copied. The move completes after the last value.
 */
function move(sizes: number[]): Promise<void> {
  const describe = () => {
    vi.advanceTimersByTime(240_000)
    const bytes = sizes.shift()
    const moving = bytes !== undefined
    return Promise.resolve([
      { path: '/a', error: null, replicas: moving ? [REPLICA] : [] },
      { path: '/b', error: null, replicas: [{ ...REPLICA, bytes: bytes ?? REPLICA.bytes, moving }] },
    ])
  }
  const client = { admin: { logDirs: { describe, move: () => Promise.resolve() } } } as unknown as Client
  return new BrokerDisks(client, 1).move([{ ...REPLICA, broker: 1, from: '/a', path: '/b' }], () => {})
}

it('stops waiting for a move that copies nothing, and names its replica', async () => {
  await expect(move([0, 0, 0])).rejects.toThrow(/copied nothing for 5 minutes.*t-0/)
})

it('waits for a copy that grows beyond its planned size', async () => {
  await expect(move([100, 110, 120])).resolves.toBeUndefined()
})
