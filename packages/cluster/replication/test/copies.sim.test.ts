import { Draw } from '@millrace/base'
import { describe, expect, inject, it } from 'vitest'
import type { PartitionState } from '../src/index.ts'
import { ModelLog, type ModelMessage, ModelNode } from '../src/model/index.ts'
import { SeededRandom } from '../../runtime/src/random.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 100 * inject('depth') }, (_, at) => FIRST + at)
const LAG_US = 1_000_000
const STATE: PartitionState = {
  replicas: [1, 2],
  isr: [1],
  elr: [],
  leader: 1,
  leaderEpoch: 9,
  partitionEpoch: 0,
  uncleanlyElected: false,
  lastNonIsrElectionEpoch: 0,
  lostEpochs: { from: 0, to: 0 },
  minInsyncReplicas: 1,
}

/**
 * A model of a compacted log. The value `+key` writes a key, and `-key` is its tombstone. Compaction does not actually
 * remove records, but adds their offsets to `gone`.
 */
class CompactedLog extends ModelLog {
  purgedEnd = 0
  private readonly gone = new Set<number>()

  override slice(from: number, to: number): ReturnType<ModelLog['slice']> {
    return super.slice(from, to).map((record, at) => (this.gone.has(from + at) ? { ...record, value: '' } : record))
  }

  /**
   * Purges the first tombstone below `limit`, together with the record that it deletes. Returns the offset after the
   * tombstone, or null if there is none.
   */
  purge(limit: number): number | null {
    const values = this.records.map(({ value }) => value)
    const at = values.findIndex((value) => value.startsWith('-'))
    if (at === -1 || at >= limit) return null
    this.gone.add(at).add(values.indexOf(`+${values[at]?.slice(1)}`))
    this.purgedEnd = at + 1
    return at + 1
  }
}

function liveKeys(log: ModelLog): readonly string[] {
  const values = log.records.map(({ value }) => value)
  return values.filter((value) => value.startsWith('+') && !values.includes(`-${value.slice(1)}`))
}

/** Two replicas, of which broker 1 leads and broker 2 follows. */
class Pair {
  readonly leader: ModelNode
  follower: ModelNode
  restarts = 0
  /** What the follower has done about records that its leader lacks. */
  verdict: 'reported' | 'quarantined' | null = null
  private state: PartitionState
  private wire: ModelMessage[] = []
  private nowUs = 0

  constructor(logs: readonly [ModelLog, ModelLog], state: Partial<PartitionState> = {}, highWatermark = 0) {
    this.state = { ...STATE, ...state }
    this.leader = this.node(1, 1, logs[0], 0)
    this.follower = this.node(2, 1, logs[1], highWatermark)
    this.sendMetadata()
  }

  /** Delivers pending messages, and lets the leader send at most `records` records. */
  exchange(records: number): void {
    this.deliver()
    this.leader.stream(records)
    this.deliver()
  }

  pass(us: number): void {
    for (let left = us; left > 0; left -= LAG_US / 4) {
      this.nowUs += LAG_US / 4
      for (const node of [this.leader, this.follower]) node.step({ kind: 'tick', nowUs: this.nowUs })
    }
  }

  reconnect(): void {
    this.leader.step({ kind: 'peerClosed', peer: 2 })
    this.wire = []
    this.follower.step({ kind: 'peerOpened', peer: 1 })
  }

  restartFollower(log: ModelLog): void {
    this.wire = []
    this.follower = this.node(2, this.follower.brokerEpoch + 1, log, 0)
    this.sendMetadata()
  }

  reelect(): void {
    this.state = { ...this.state, leaderEpoch: this.state.leaderEpoch + 1 }
    this.sendMetadata()
  }

  private deliver(): void {
    for (let message = this.wire.shift(); message !== undefined; message = this.wire.shift()) {
      const [from, to] = message.to === 1 ? [this.follower, this.leader] : [this.leader, this.follower]
      to.receive(from.brokerId, from.brokerEpoch, message)
    }
  }

  private sendMetadata(): void {
    const nodes = [this.leader, this.follower]
    const brokers = new Map(nodes.map((node) => [node.brokerId, { epoch: node.brokerEpoch, eligible: false }]))
    for (const node of nodes) node.metadata(this.state, brokers)
  }

  private node(brokerId: number, brokerEpoch: number, log: ModelLog, highWatermark: number): ModelNode {
    const events = {
      send: (message: ModelMessage) => void this.wire.push(message),
      truncated: (_: number, how: string) => void (how === 'restart' && this.restarts++),
      missingAtLeader: () => void (this.verdict = 'reported'),
      quarantined: () => void (this.verdict = 'quarantined'),
      alter: () => {},
      failedWaiters: () => {},
      stepped: () => {},
    }
    const config = { flushMode: 'pagecache', lagTimeMaxUs: LAG_US } as const
    const random = new SeededRandom(`${brokerId}/${brokerEpoch}`)
    const node = new ModelNode({ brokerId, brokerEpoch, log, highWatermark, events, random, ...config })
    node.step({ kind: 'tick', nowUs: this.nowUs })
    return node
  }
}

/**
 * Sets up a leader that writes keys, deletes them and purges tombstones as early as allowed, with a lagging follower.
 */
function purging(draw: Draw, hasFaults: boolean): Pair {
  const log = new CompactedLog()
  const pair = new Pair([log, new ModelLog()])
  let backup = pair.follower.log.snapshot
  const purge = (): void => {
    const endOffset = log.purge(pair.leader.machine.purgeLimit)
    if (endOffset !== null) pair.leader.step({ kind: 'purged', endOffset })
  }
  const faults = [
    () => pair.pass(2 * LAG_US),
    () => pair.reconnect(),
    () => pair.reelect(),
    () => (backup = pair.follower.log.snapshot),
    () => pair.restartFollower(new ModelLog(backup)),
    () => pair.restartFollower(pair.follower.log.reopen()),
  ]
  pair.exchange(0)
  for (let step = 0; step < 30; step++) {
    const deleted = draw.chance(60) ? liveKeys(log).slice(0, 1) : []
    pair.leader.produce([`+${step}`, ...deleted.map((value) => `-${value.slice(1)}`)])
    if (hasFaults && draw.chance(30)) draw.pick(faults)()
    purge()
    pair.exchange(draw.between(0, 2))
  }
  pair.reconnect()
  pair.exchange(Infinity)
  return pair
}

describe('a follower of a compacted log', () => {
  it('ends with the keys of its leader, whatever it has missed', () => {
    let restarts = 0
    for (const seed of SEEDS) {
      const pair = purging(new Draw(new SeededRandom(`${seed}`)), true)
      expect([seed, ...liveKeys(pair.follower.log)]).toEqual([seed, ...liveKeys(pair.leader.log)])
      restarts += pair.restarts
    }
    expect(restarts).toBeGreaterThan(SEEDS.length / 4)
  })

  it('never starts over while it makes progress', () => {
    for (const seed of SEEDS.slice(0, 10))
      expect(purging(new Draw(new SeededRandom(`${seed}`)), false).restarts).toBe(0)
  })

  it('holds back purges only until it has stood still for the lag time', () => {
    const pair = new Pair([new CompactedLog(), new ModelLog()])
    pair.leader.produce(['+a', '-a'])
    pair.exchange(1)
    expect(pair.leader.machine.purgeLimit).toBe(1)
    pair.pass(2 * LAG_US)
    expect(pair.leader.machine.purgeLimit).toBe(Infinity)
  })

  it('continues a copy within the purged part after its stream broke', () => {
    const log = new CompactedLog()
    log.append(['+a', '+b', '-a'].map((value) => ({ epoch: 1, value })))
    log.purge(Infinity)
    const pair = new Pair([log, new ModelLog()])
    pair.exchange(2)
    pair.reconnect()
    pair.exchange(1)
    expect([pair.restarts, pair.follower.log.endOffset]).toEqual([0, 3])
  })

  it('starts over if it ends where the leader begins, because the marker of its open transaction may be gone', () => {
    const log = new CompactedLog()
    log.append(['+a', '+b', '-b'].map((value) => ({ epoch: 1, value })))
    log.purge(Infinity)
    log.advanceLogStart(1)
    const pair = new Pair([log, logOf([1])])
    pair.exchange(Infinity)
    expect([pair.restarts, pair.follower.log.endOffset]).toEqual([1, 3])
  })

  it('does not empty its log while it may be elected', () => {
    const log = new CompactedLog()
    log.append(['+a', '-a'].map((value) => ({ epoch: 1, value })))
    const older = logOf([1])
    log.purge(Infinity)
    const pair = new Pair([log, older], { elr: [2], minInsyncReplicas: 2 })
    pair.exchange(0)
    expect([pair.verdict, older.endOffset]).toEqual(['quarantined', 1])
  })
})

function logOf(epochs: readonly number[]): ModelLog {
  const log = new ModelLog()
  log.append(epochs.map((epoch, at) => ({ epoch, value: `${epoch}:${at}` })))
  return log
}

/**
 * Simulates a backup of a log, taken at a random time. Both `history` and the result list the leader epoch of each
 * record. The backup may end with a record that the next leader later overwrote.
 */
function copyOf(history: readonly number[], draw: Draw): readonly number[] {
  const copy = history.slice(0, draw.between(1, history.length))
  const last = copy.at(-1) as number
  return (history[copy.length] ?? last) > last && draw.chance(50) ? [...copy, last] : copy
}

describe('a follower of an older copy', () => {
  it("keeps its log if and only if it is newer than the leader's, whatever its high watermark is", () => {
    for (const seed of SEEDS) {
      const draw = new Draw(new SeededRandom(`${seed}`))
      const history = Array.from({ length: 8 }, () => draw.between(1, 4)).sort((a, b) => a - b)
      const [led, own] = [copyOf(history, draw), copyOf(history, draw)]
      const isNewer = ((own.at(-1) as number) - (led.at(-1) as number) || own.length - led.length) > 0
      const state = { staleLeaderEpoch: 7, lastNonIsrElectionEpoch: draw.between(7, 9) }
      const meanwhile = draw.chance(50) ? [7] : []
      const pair = new Pair([logOf([...led, ...meanwhile]), logOf(own)], state, draw.between(0, own.length - 1))
      pair.exchange(Infinity)
      const expected = isNewer ? ['reported', logOf(own).records] : [null, pair.leader.log.records]
      expect([seed, pair.verdict, pair.follower.log.records]).toEqual([seed, ...expected])
    }
  })

  it('keeps records of epochs that lie between two lossy elections', () => {
    const state = { lastNonIsrElectionEpoch: 9, lostEpochs: { from: 0, to: 9 }, keptEpochs: [{ from: 2, to: 7 }] }
    const pair = new Pair([logOf([3]), logOf([3, 3])], state, 2)
    pair.exchange(0)
    expect(pair.verdict).toBe('reported')
  })

  it('does not use its own discarded records to depose the leader that replaced it', () => {
    const pair = new Pair(
      [logOf([1, 2]), logOf([1, 1])],
      { lastNonIsrElectionEpoch: 9, lostEpochs: { from: 7, to: 9 } },
      2,
    )
    pair.exchange(0)
    expect(pair.verdict).toBe('quarantined')
  })
})

describe('a follower whose records have all expired', () => {
  const unclean = { uncleanlyElected: true, lastNonIsrElectionEpoch: 9, lostEpochs: { from: 0, to: 9 } }
  const emptyAt = (offset: number): ModelLog => {
    const log = new ModelLog()
    log.restart(offset)
    return log
  }

  it.each([
    ['an uncleanly elected leader that is behind it', unclean, 5],
    ['an uncleanly elected leader that has passed it', unclean, 2],
    ['an older copy that has passed it', { staleLeaderEpoch: 7, lastNonIsrElectionEpoch: 7 }, 2],
  ])('copies the whole log of %s', (_, state, offset) => {
    const pair = new Pair([logOf([1, 7, 7]), emptyAt(offset)], state)
    pair.exchange(Infinity)
    expect([pair.verdict, pair.follower.log.records]).toEqual([null, pair.leader.log.records])
  })

  it('keeps its end while it may be elected', () => {
    const pair = new Pair([logOf([1, 7, 7]), emptyAt(3)], { ...unclean, isr: [1, 2] })
    pair.exchange(0)
    expect([pair.verdict, pair.restarts]).toEqual([null, 0])
  })
})
