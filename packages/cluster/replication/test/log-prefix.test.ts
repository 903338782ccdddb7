import { Draw } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { findDivergence, truncationTarget } from '../src/log-prefix.ts'
import { LocalLog } from '../src/local-log.ts'
import { ModelLog } from '../src/model/model-log.ts'
import { SeededRandom } from '../../runtime/src/random.ts'

function localLogOf(log: ModelLog): LocalLog {
  const { logStart, endOffset, generation } = log
  const state = { logStart, endOffset, durableEnd: endOffset, lastEpoch: -1, highWatermark: logStart, generation }
  return new LocalLog(state, log, 'fsync')
}

function logOf(...epochs: readonly number[]): ModelLog {
  const log = new ModelLog()
  epochs.forEach((epoch, at) => log.append([{ epoch, value: `${epoch}:${at}` }]))
  return log
}

interface Agreement {
  readonly rounds: number
  /** Where the follower's log ended after each round. */
  readonly ends: readonly number[]
}

/** Lets leader and follower compare and truncate until the follower's log is a prefix. */
function agree(leader: ModelLog, follower: ModelLog): Agreement {
  const ends: number[] = []
  for (let rounds = 0; rounds < 100; rounds++) {
    const own = localLogOf(follower)
    const diverging = findDivergence(localLogOf(leader), own.endOffset, own.lastEpoch())
    if (diverging === null) return { rounds, ends }
    const target = truncationTarget(own, diverging)
    if (target > own.endOffset) follower.restart(target)
    else if (target < own.logStart) follower.restart(0)
    else follower.truncate(target)
    ends.push(follower.endOffset)
  }
  throw new Error('the logs still diverge after 100 rounds')
}

describe('divergence', () => {
  it('accepts a log that ends within an epoch of the leader', () => {
    expect(findDivergence(localLogOf(logOf(1, 1, 1)), 2, 1)).toBeNull()
    expect(findDivergence(localLogOf(logOf(1, 1, 2)), 2, 1)).toBeNull()
  })

  it('names the epoch and its end if the follower has more records of it', () => {
    expect(findDivergence(localLogOf(logOf(1, 2, 2)), 2, 1)).toEqual({ epoch: 1, endOffset: 1 })
  })

  it('names the largest epoch below one that the leader does not have', () => {
    expect(findDivergence(localLogOf(logOf(1, 1, 4)), 3, 3)).toEqual({ epoch: 1, endOffset: 2 })
  })

  it('goes back one epoch in each round', () => {
    const follower = logOf(1, 2, 3, 5)
    expect(agree(logOf(1, 4, 4, 6), follower)).toEqual({ rounds: 2, ends: [3, 1] })
    expect(follower.records.map((record) => record.epoch)).toEqual([1])
  })

  it('accepts an empty log that begins at any offset of the leader’s', () => {
    const leader = logOf(1, 1, 1)
    expect(findDivergence(localLogOf(leader), 0, -1)).toBeNull()
    expect(findDivergence(localLogOf(leader), 2, -1)).toBeNull()
  })

  it('restarts an empty log that begins above the leader’s end', () => {
    const follower = new ModelLog({ logStart: 9, endOffset: 9, records: [], epochs: [] })
    agree(logOf(1, 1, 1), follower)
    expect(follower.endOffset).toBe(0)
  })

  it('restarts a log that ends below the leader’s log start', () => {
    const leader = logOf(1, 1, 1, 1)
    leader.advanceLogStart(3)
    const follower = logOf(1)
    agree(leader, follower)
    expect([follower.logStart, follower.endOffset]).toEqual([3, 3])
  })

  it('restarts a log that begins above the point of divergence', () => {
    const follower = logOf(1, 1, 1, 1, 1)
    follower.advanceLogStart(4)
    agree(logOf(1, 1, 2), follower)
    expect([follower.logStart, follower.endOffset]).toEqual([0, 0])
  })

  it('does not count epochs without records', () => {
    const log = logOf(1, 1)
    log.beginEpoch(3)
    log.beginEpoch(7)
    expect(localLogOf(log).lastEpoch()).toBe(1)
    expect(localLogOf(log).lastBegunEpoch()).toBe(7)
  })
})

/**
 * Generates logs that could occur in a real cluster: each epoch has one leader, and its followers have a prefix of its
 * log.
 */
function randomLogs(draw: Draw): readonly ModelLog[] {
  const logs = [0, 1, 2, 3].map(() => new ModelLog())
  for (let epoch = 1; epoch <= draw.between(1, 12); epoch++) {
    const leader = draw.pick(logs)
    leader.beginEpoch(epoch)
    for (let writes = draw.between(0, 4); writes > 0; writes--)
      leader.append([{ epoch, value: `${epoch}:${leader.endOffset}` }])
    for (const log of logs) {
      if (log === leader || draw.chance(40)) continue
      agree(leader, log)
      if (localLogOf(log).lastBegunEpoch() > localLogOf(log).lastEpoch()) log.truncate(log.endOffset)
      log.append(leader.slice(log.endOffset, draw.between(log.endOffset, leader.endOffset)))
    }
  }
  return logs
}

function commonPrefix(a: ModelLog, b: ModelLog): number {
  let at = 0
  while (at < a.endOffset && at < b.endOffset && a.record(at)?.value === b.record(at)?.value) at += 1
  return at
}

describe('two random logs', () => {
  it('are truncated to exactly what they have in common', () => {
    let divergences = 0
    for (let seed = 1; seed <= 2000; seed++) {
      const draw = new Draw(new SeededRandom(`${seed}`))
      const logs = randomLogs(draw)
      const [leader, follower] = [draw.pick(logs), draw.pick(logs)]
      const common = commonPrefix(leader, follower)
      if (common < follower.endOffset) divergences += 1
      agree(leader, follower)
      expect([seed, follower.endOffset]).toEqual([seed, common])
    }
    expect(divergences).toBeGreaterThan(200)
  })
})
