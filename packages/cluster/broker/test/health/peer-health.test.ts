import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import { DelayWindow } from '../../src/health/delay-window.ts'
import { PeerHealth } from '../../src/health/peer-health.ts'
import type { Pinger } from '../../src/health/pinger.ts'
import type { BrokerReplica } from '../../src/replicas/replica.ts'

it.each([
  ['counts as a delay', [], 60_000],
  ['does not count while a reassignment adds the replica', [3], 0],
])('the lag of a demoted follower %s', (_, addingReplicas, waitingMs) => {
  const peer = new PeerHealth(3, 1, { hasAnswered: true, baselineMs: 0 } as Pinger)
  peer.isDemoted = true
  const machine = { role: 'leader', isr: [1, 2], followers: [{ brokerId: 3, durableEnd: 5 }] }
  const replica = { machine, image: { addingReplicas }, log: { endOffset: 1_000 }, outOfService: ErrorCode.NONE }
  peer.awaitAck(replica as unknown as BrokerReplica, 0)
  expect(peer.acks.waitingMs(60_000)).toBe(waitingMs)
})

it('one endless wait for an ack is a lasting delay, unless the peer is paused', () => {
  const peer = new PeerHealth(3, 1, { waits: new DelayWindow(), timeouts: 0 } as Pinger)
  peer.acks.begin(0)
  expect([5_000, 7_000].map((nowMs) => peer.evidence(nowMs).acks.lastingMs)).toEqual([0, 7_000])
  peer.pinger.waits.begin(0)
  expect(peer.evidence(7_000).acks.lastingMs).toBe(0)
})
