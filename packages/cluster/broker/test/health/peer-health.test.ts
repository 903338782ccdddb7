import { ErrorCode } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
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

interface Link {
  readonly queuedMs: number
  readonly inFlightMs: number
  readonly isConnected: boolean
  readonly isDemoted: boolean
}

/** The lasting delay of a follower under a steady load of one record per millisecond. */
function ackDelayMs({ queuedMs, inFlightMs, isConnected, isDemoted }: Link): number {
  const peer = new PeerHealth(3, 1, { waits: new DelayWindow(), hasAnswered: true, baselineMs: 0 } as Pinger)
  peer.isDemoted = isDemoted
  const lagMs = queuedMs + inFlightMs
  for (let nowMs = 0, replica = {} as BrokerReplica; nowMs <= 20_000; nowMs += 10) {
    const endOffset = lagMs + nowMs
    const followers = [{ brokerId: 3, durableEnd: nowMs }]
    Object.assign(replica, {
      machine: { role: 'leader', isr: [1, 3], followers, highWatermark: nowMs, followerLagUs: () => lagMs * 1000 },
      sessions: isConnected ? [{ brokerId: 3, next: endOffset - queuedMs }] : [],
      log: { endOffset },
      outOfService: ErrorCode.NONE,
    })
    peer.checkAck(nowMs)
    peer.awaitAck(replica, nowMs)
  }
  return peer.evidence(20_000).acks.lastingMs
}

it('a backlog on the leader counts only against a follower that is far behind, disconnected or demoted', () => {
  const random = new SeededRandom('backlog')
  for (let round = 0; round < 40; round++) {
    const link = {
      queuedMs: 10 * random.below(120),
      inFlightMs: 10 * (2 + random.below(30)),
      isConnected: random.below(5) > 0,
      isDemoted: random.below(5) === 0,
    }
    const lagMs = link.queuedMs + link.inFlightMs
    const keepsUp = lagMs < 1_000 && link.isConnected && !link.isDemoted
    expect({ ...link, delayMs: ackDelayMs(link) }).toEqual({ ...link, delayMs: keepsUp ? link.inFlightMs : lagMs })
  }
})

it('one endless wait for an ack is a lasting delay, unless the peer is paused', () => {
  const peer = new PeerHealth(3, 1, { waits: new DelayWindow(), timeouts: 0 } as Pinger)
  peer.acks.begin(0)
  expect([5_000, 7_000].map((nowMs) => peer.evidence(nowMs).acks.lastingMs)).toEqual([0, 7_000])
  peer.pinger.waits.begin(0)
  expect(peer.evidence(7_000).acks.lastingMs).toBe(0)
})
