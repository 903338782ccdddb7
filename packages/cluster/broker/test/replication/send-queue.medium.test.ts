import type { Done } from '@millrace/base'
import { MemoryLogger, SeededRandom } from '@millrace/runtime'
import { baseOffset, nextOffset, setBaseOffset, splitBatches } from '@millrace/records'
import { LeaderFrame } from '@millrace/rpc'
import type { LogSlice } from '@millrace/storage'
import { describe, expect, it } from 'vitest'
import { OutgoingFrame } from '../../src/replication/leader-frame.ts'
import { brokerCounters } from '../../src/metrics.ts'
import type { BrokerReplica } from '../../src/replicas/replica.ts'
import { CATCH_UP_WINDOW_BYTES, SendQueue, WINDOW_BYTES } from '../../src/replication/send-queue.ts'
import { SendSession } from '../../src/replication/send-session.ts'
import { bigBatch } from '../cluster.ts'

/** A fake leader log backed by an array. Reads complete immediately or under the test's control. */
class Partition {
  readonly batches: Uint8Array[] = []
  readonly late: (() => void)[] = []
  readonly machine = { highWatermark: 0, logStart: 0, offsetsSent: () => {} }
  readonly log = {
    endOffset: 0,
    logStart: 0,
    peek: (from: number, maxBytes: number) => (from < this.cachedFrom ? null : this.slice(from, maxBytes)),
    readForCopy: (from: number, maxBytes: number, _below: number, done: Done<LogSlice>) =>
      this.read(from, maxBytes, done),
  }
  /** Whether disk reads complete immediately. */
  prompt = true
  /** The first offset that is in the tail cache. */
  cachedFrom = 0
  directory = '/data'
  readonly topic = 't'
  readonly partition = 0

  get asReplica(): BrokerReplica {
    return this as unknown as BrokerReplica
  }

  append(count: number, bytes: number): void {
    for (let at = 0; at < count; at++) {
      const batch = bigBatch(bytes)
      setBaseOffset(batch, 0, this.log.endOffset++)
      this.batches.push(batch)
    }
  }

  /** Removes all batches from the tail cache. */
  evict(): void {
    this.cachedFrom = this.log.endOffset
  }

  private slice(from: number, maxBytes: number): LogSlice {
    const parts: Uint8Array[] = []
    let bytes = 0
    for (const batch of this.batches.slice(from)) {
      if (bytes > 0 && bytes + batch.length > maxBytes) break
      parts.push(batch)
      bytes += batch.length
    }
    return { parts, bytes, nextOffset: from + parts.length }
  }

  private read(from: number, maxBytes: number, done: Done<LogSlice>): LogSlice | null {
    const slice = this.slice(from, maxBytes)
    if (this.prompt) return slice
    this.late.push(() => done(null, slice))
    return null
  }
}

function sending() {
  const pace = { waitUs: 0 }
  const time = { nowUs: 0 }
  let wakes = 0
  const below: number[] = []
  const timers: (() => void)[] = []
  const counters = brokerCounters()
  const queue = new SendQueue({
    clock: { monotonicUs: () => time.nowUs, wallMs: () => 0 },
    timers: {
      after: (_delay, run) => {
        timers.push(run)
        return { cancel: () => {} }
      },
      endOfTurn: (run) => run(),
    },
    log: new MemoryLogger(),
    counters,
    throttle: { waitUs: () => pace.waitUs, sent: () => false, acked: () => {} },
    wake: () => wakes++,
    belowLogStart: (session) => below.push(session.session),
  })
  const stream = { wakeSession: queue.add.bind(queue), closeSession: () => {} }
  const session = (partition: Partition, number: number, next = 0): SendSession =>
    new SendSession(partition.asReplica, stream, 2, number, next)
  /** Sends all that may be sent now. Returns the offsets by session, and the sizes of the frames. */
  const drain = () => {
    const sent = new Map<number, number[]>()
    const frames: number[] = []
    for (;;) {
      const frame = new OutgoingFrame()
      queue.fill(frame)
      if (frame.empty) break
      let bytes = 0
      for (const { session: number, batches, baseOffset: from } of appendsOf(frame)) {
        const offsets = sent.get(number) ?? []
        const whole = batches.flatMap((part) => splitBatches(part))
        expect(from).toBe(baseOffset(whole[0] as Uint8Array, 0))
        for (const batch of whole) offsets.push(baseOffset(batch, 0))
        bytes += whole.reduce((sum, batch) => sum + batch.length, 0)
        sent.set(number, offsets)
      }
      frames.push(bytes)
    }
    return { sent, frames }
  }
  return { queue, session, drain, below, timers, pace, time, counters, wakes: () => wakes }
}

const appendsOf = (frame: OutgoingFrame) =>
  frame.take().flatMap((parts) => LeaderFrame.decode(Buffer.concat(parts)).append)
const upTo = (end: number, from = 0): number[] => Array.from({ length: end - from }, (_, at) => from + at)

describe('what a follower gets', () => {
  it('comes from the tail cache, in frames of about 1 MiB', () => {
    const { queue, session, drain, counters } = sending()
    const partition = new Partition()
    const one = session(partition, 1)
    partition.append(30, 100_000)
    queue.add(one)
    const { sent, frames } = drain()
    expect(sent.get(1)).toEqual(upTo(30))
    expect(Math.max(...frames)).toBeLessThanOrEqual(1 << 20)
    expect(frames.length).toBe(3)
    expect(one.next).toBe(30)
    expect(counters.catchUpBytes).toBe(0)
    expect(counters.tailBytes).toBe(frames.reduce((sum, bytes) => sum + bytes, 0))
  })

  it('may be one batch that is larger than a frame', () => {
    const { queue, session, drain } = sending()
    const partition = new Partition()
    partition.append(3, 2_000_000)
    queue.add(session(partition, 1))
    const { sent, frames } = drain()
    expect(sent.get(1)).toEqual([0, 1, 2])
    expect(frames.length).toBe(3)
  })

  it('alternates between partitions, however much one of them has', () => {
    const { queue, session, drain } = sending()
    const [long, short] = [new Partition(), new Partition()]
    long.append(50, 100_000)
    short.append(2, 100_000)
    queue.add(session(long, 1))
    queue.add(session(short, 2))
    const frame = new OutgoingFrame()
    queue.fill(frame)
    expect(new Set(appendsOf(frame).map(({ session: number }) => number))).toEqual(new Set([1, 2]))
    const rest = drain().sent
    expect(rest.get(1)?.at(-1)).toBe(49)
    expect(rest.has(2)).toBe(false)
  })

  it('is delayed only for throttled sessions', () => {
    const { queue, session, drain, timers, pace, time } = sending()
    const partitions = [new Partition(), new Partition()]
    const sessions = partitions.map((partition, at) => session(partition, at + 1))
    for (const partition of partitions) partition.append(3, 1000)
    partitions[1]?.evict()
    pace.waitUs = 5_000
    for (const sender of sessions) queue.add(sender)
    expect(drain().sent.size).toBe(0)
    expect(timers.length).toBe(1)
    const quick = new Partition()
    quick.append(2, 1000)
    pace.waitUs = 0
    queue.add(session(quick, 3))
    expect(drain().sent).toEqual(new Map([[3, [0, 1]]]))
    queue.add(sessions[0] as SendSession)
    expect(drain().sent.size).toBe(0)
    time.nowUs += 5_000
    timers[0]?.()
    expect(drain().sent).toEqual(
      new Map([
        [1, [0, 1, 2]],
        [2, [0, 1, 2]],
      ]),
    )
  })

  it('lingers for up to a millisecond while a small frame is unacknowledged', () => {
    const { queue, session, drain, timers, time, wakes } = sending()
    const partitions = [new Partition(), new Partition()]
    const sessions = partitions.map((partition, at) => session(partition, at + 1))
    const append = (): void =>
      partitions.forEach((partition, at) => {
        partition.append(1, 1000)
        queue.add(sessions[at] as SendSession)
      })
    append()
    expect(drain().frames.length).toBe(1)
    append()
    expect(drain().frames).toEqual([])
    append()
    expect(drain().frames).toEqual([])
    for (const sender of sessions) queue.acked(sender, 1)
    const next = drain()
    expect(next.frames.length).toBe(1)
    expect(next.sent).toEqual(new Map([1, 2].map((number) => [number, [1, 2]])))
    append()
    expect(drain().frames).toEqual([])
    expect(timers.length).toBe(1)
    const before = wakes()
    time.nowUs += 1_000
    timers[0]?.()
    expect(wakes()).toBeGreaterThan(before)
    expect(drain().frames.length).toBe(1)
  })

  /** Returns a queue whose acknowledgments have taken these times, and whose first partition awaits another. */
  function afterAcks(latenciesUs: readonly number[], bytes = 100_000) {
    const { queue, session, drain, time } = sending()
    const partitions = [new Partition(), new Partition()]
    const sessions = partitions.map((partition, at) => session(partition, at + 1))
    const append = (at: number): number => {
      partitions[at]?.append(1, bytes)
      queue.add(sessions[at] as SendSession)
      return drain().frames.length
    }
    for (const [at, tookUs] of latenciesUs.entries()) {
      expect(append(0)).toBe(1)
      time.nowUs += tookUs
      queue.acked(sessions[0] as SendSession, at + 1)
    }
    append(0)
    time.nowUs += 1_000
    return { append, time }
  }
  const SLOW_ACKS = Array.from({ length: 30 }, () => 50_000)

  it('lingers for at most 20 ms while the follower has a queue', () => {
    const { append, time } = afterAcks([1_000, ...SLOW_ACKS])
    time.nowUs += 18_999
    expect(append(0)).toBe(0)
    time.nowUs += 1
    expect(append(0)).toBe(1)
  })

  it('does not make an idle partition wait for a busy one', () => {
    const { append } = afterAcks([1_000, ...SLOW_ACKS])
    expect([append(0), append(1)]).toEqual([0, 1])
  })

  it('lingers only briefly after a small append, which needs no fsync of its own', () => {
    expect(afterAcks([1_000, ...SLOW_ACKS], 1000).append(0)).toBe(1)
  })

  it('does not mistake a distant follower for one with a queue', () => {
    expect(afterAcks(SLOW_ACKS).append(0)).toBe(1)
  })

  it('does not linger after a large frame', () => {
    const { queue, session, drain } = sending()
    const partition = new Partition()
    const one = session(partition, 1)
    for (const bytes of [600_000, 1000]) {
      partition.append(1, bytes)
      queue.add(one)
      expect(drain().frames.length).toBe(1)
    }
  })

  it('is queued once, however often the log has grown', () => {
    const { queue, session, drain } = sending()
    const partition = new Partition()
    const one = session(partition, 1)
    for (let at = 0; at < 3; at++) {
      partition.append(1, 1000)
      queue.add(one)
    }
    const { sent, frames } = drain()
    expect(sent.get(1)).toEqual([0, 1, 2])
    expect(frames.length).toBe(1)
    expect(drain().sent.size).toBe(0)
  })

  it('stops at the window, and continues after an acknowledgement without a gap or a repetition', () => {
    const { queue, session, drain, wakes } = sending()
    const partition = new Partition()
    const one = session(partition, 1)
    partition.append(200, 100_000)
    queue.add(one)
    const first = drain()
    const end = one.next
    expect(queue.inFlightBytes).toBeGreaterThanOrEqual(WINDOW_BYTES)
    expect(queue.inFlightBytes).toBeLessThan(WINDOW_BYTES + (1 << 20) + 200_000)
    expect(first.sent.get(1)).toEqual(upTo(end))
    partition.evict()
    const got = [...(first.sent.get(1) ?? [])]
    for (let round = 0; round < 100 && one.next < 200; round++) {
      const before = wakes()
      queue.acked(one, one.next)
      expect(wakes()).toBeGreaterThan(before)
      got.push(...(drain().sent.get(1) ?? []))
    }
    expect(got).toEqual(upTo(200))
    queue.acked(one, 200)
    expect(queue.inFlightBytes).toBe(0)
  })

  it.each(['the tail cache', 'disk'])('comes from %s even while another partition fills the window', (source) => {
    const { queue, session, drain, time } = sending()
    const [hanging, healthy] = [new Partition(), new Partition()]
    hanging.append(10, 1_000_000)
    queue.add(session(hanging, 1))
    drain()
    expect(queue.inFlightBytes).toBeGreaterThanOrEqual(WINDOW_BYTES)
    healthy.append(2, 200_000)
    if (source === 'disk') healthy.evict()
    const other = session(healthy, 2)
    queue.add(other)
    expect([...drain().sent]).toEqual([[2, [0]]])
    queue.acked(other, 1)
    time.nowUs += 1_000
    expect([...drain().sent]).toEqual([[2, [1]]])
  })

  it('is read from one disk while the reads of another one hang', () => {
    const { queue, session, drain } = sending()
    const partitions = Array.from({ length: 40 }, () => new Partition())
    for (const [at, partition] of partitions.entries()) {
      Object.assign(partition, at < 39 ? { prompt: false } : { directory: '/more' })
      partition.append(1, 100)
      partition.evict()
      queue.add(session(partition, at))
    }
    expect([...drain().sent]).toEqual([[39, [0]]])
    expect(partitions.flatMap(({ late }) => late)).toHaveLength(16)
  })

  it('is read only a little ahead, however many partitions are behind and whatever is acknowledged', () => {
    const { queue, session } = sending()
    const random = new SeededRandom('read ahead')
    const first = new Partition()
    first.append(3, 200_000)
    const partitions = Array.from({ length: 100 }, () => {
      const partition = Object.assign(new Partition(), { prompt: false, batches: first.batches, cachedFrom: 3 })
      partition.log.endOffset = 3
      return partition
    })
    const sessions = partitions.map((partition, at) => session(partition, at))
    for (const sender of sessions) queue.add(sender)
    let mostHeld = 0
    for (let step = 0; step < 500; step++) {
      for (const { late } of partitions) if (random.below(2) === 0) late.pop()?.()
      for (const sender of sessions) if (random.below(20) === 0) queue.acked(sender, sender.next)
      queue.fill(new OutgoingFrame())
      mostHeld = Math.max(
        mostHeld,
        sessions.reduce((sum, { slice }) => sum + (slice?.bytes ?? 0), 0),
      )
    }
    expect(sessions.filter(({ next }) => next < 3)).toEqual([])
    expect(mostHeld).toBeLessThan(WINDOW_BYTES)
  })

  it('contains records from disk for at most half of the window', () => {
    const { queue, session, drain } = sending()
    const partitions = [1, 2, 3].map((number) => {
      const partition = new Partition()
      partition.append(100, 100_000)
      partition.evict()
      const made = session(partition, number)
      queue.add(made)
      return made
    })
    const { sent } = drain()
    expect(queue.inFlightBytes).toBeGreaterThanOrEqual(CATCH_UP_WINDOW_BYTES)
    expect(queue.inFlightBytes).toBeLessThan(CATCH_UP_WINDOW_BYTES + 300_000)
    const counts = partitions.map(({ session: number }) => sent.get(number)?.length ?? 0)
    expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(2)
    const fresh = new Partition()
    fresh.append(1, 1000)
    queue.add(session(fresh, 9))
    expect(drain().sent.get(9)).toEqual([0])
  })

  it('contains committed records for at most half of the window, even if they are cached', () => {
    const { queue, session, drain, counters } = sending()
    const partition = new Partition()
    partition.append(60, 100_000)
    partition.machine.highWatermark = 60
    queue.add(session(partition, 1))
    drain()
    expect(counters.tailBytes).toBe(0)
    expect(queue.inFlightBytes).toBeGreaterThanOrEqual(CATCH_UP_WINDOW_BYTES)
    expect(queue.inFlightBytes).toBeLessThan(CATCH_UP_WINDOW_BYTES + 300_000)
  })

  it.each([
    ['the cache', true, 4],
    ['the disk', false, 8],
  ])('contains committed records from %s although new ones could fill every frame', (_, prompt, expectedFrames) => {
    const { queue, session } = sending()
    const [lagging, busy] = [new Partition(), new Partition()]
    lagging.append(1, 1000)
    lagging.machine.highWatermark = 1
    lagging.prompt = prompt
    const [behind, inSync] = [session(lagging, 1), session(busy, 2)]
    queue.add(behind)
    let frames = 0
    // Simulate a slow network: only one frame is sent at a time, so the flow control window never fills.
    for (; behind.next === 0 && frames < 20; frames++) {
      busy.append(5, 200_000)
      queue.add(inSync)
      queue.fill(new OutgoingFrame())
      queue.acked(inSync, inSync.next)
      lagging.late.shift()?.()
    }
    expect(frames).toBe(expectedFrames)
  })

  it('comes from the tail cache when the follower has caught up', () => {
    const { queue, session, drain, counters } = sending()
    const partition = new Partition()
    partition.append(5, 1000)
    partition.evict()
    const one = session(partition, 1)
    queue.add(one)
    const got = drain().sent.get(1) ?? []
    const caughtUp = counters.catchUpBytes
    partition.append(5, 1000)
    queue.add(one)
    got.push(...(drain().sent.get(1) ?? []))
    expect(got).toEqual(upTo(10))
    expect(counters.catchUpBytes).toBe(caughtUp)
  })

  it('contains each offset once, also if the log grows during a read', () => {
    const { queue, session, drain } = sending()
    const partition = new Partition()
    partition.prompt = false
    partition.append(5, 1000)
    partition.evict()
    const one = session(partition, 1)
    queue.add(one)
    expect(drain().sent.size).toBe(0)
    partition.append(5, 1000)
    queue.add(one)
    expect(drain().sent.size).toBe(0)
    partition.evict()
    const got: number[] = []
    for (let round = 0; round < 4; round++) {
      for (const answer of partition.late.splice(0)) answer()
      got.push(...(drain().sent.get(1) ?? []))
    }
    expect(got).toEqual(upTo(10))
    queue.acked(one, 10)
    expect(queue.inFlightBytes).toBe(0)
  })

  it('is nothing after the session has ended, and its part of the window is free', () => {
    const { queue, session, drain } = sending()
    const partition = new Partition()
    partition.prompt = false
    partition.append(5, 1000)
    partition.evict()
    const one = session(partition, 1)
    queue.add(one)
    drain()
    queue.end(one)
    for (const answer of partition.late.splice(0)) answer()
    expect(drain().sent.size).toBe(0)
    expect(queue.inFlightBytes).toBe(0)
  })

  it('starts over if the next records were deleted', () => {
    const { queue, session, drain, below } = sending()
    const partition = new Partition()
    partition.append(5, 1000)
    partition.evict()
    partition.log.logStart = 3
    queue.add(session(partition, 4))
    expect(drain().sent.size).toBe(0)
    expect(below).toEqual([4])
  })

  it('is read again after a delay if a read failed', () => {
    const { queue, session, drain, timers } = sending()
    const partition = new Partition()
    partition.append(5, 1000)
    partition.evict()
    const read = partition.log.readForCopy
    partition.log.readForCopy = (_from, _max, _below, done) => {
      partition.late.push(() => done({ code: 'EIO' } as never, undefined as never))
      return null
    }
    const one = session(partition, 1)
    queue.add(one)
    drain()
    for (const answer of partition.late.splice(0)) answer()
    partition.log.readForCopy = read
    expect(drain().sent.size).toBe(0)
    for (const timer of timers.splice(0)) timer()
    expect(drain().sent.get(1)).toEqual(upTo(5))
    expect(nextOffset(partition.batches[4] as Uint8Array, 0)).toBe(5)
  })
})
