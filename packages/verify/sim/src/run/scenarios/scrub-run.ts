import { Draw, sum } from '@millrace/base'
import type { ReplicaInspection } from '@millrace/broker'
import { baseOffset, crcMatches, leaderEpoch, nextOffset, readRecords, splitBatches } from '@millrace/records'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { COMPACTED_TOPIC } from '../../workload/compacted/compacted-topic.ts'
import type { ScrubPlan } from '../plan/scrub.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'
import { SteadyLoad } from './steady-load.ts'

const S = 1_000_000
const NODES = [1, 2, 3]
const KEYS = 25
const DAMAGE = ['flipped', 'flipped', 'flipped', 'flipped-header', 'shortened', 'unreadable', 'lost'] as const

interface Written {
  readonly offset: number
  readonly key: string | null
  readonly value: string | null
}

interface DamagedRange {
  readonly node: number
  readonly from: number
  readonly below: number
}

/** Damages old segments of leaders and followers, so that each keeps an intact copy. No operator repairs anything. */
export class ScrubRun implements ScenarioRun {
  readonly paths: Record<string, number> = {}
  private readonly plan: ScrubPlan
  private readonly deps: ScenarioDeps
  private readonly load: SteadyLoad
  private readonly draw: Draw
  private readonly topic: string
  private readonly written: Written[] = []
  private readonly damaged: DamagedRange[] = []
  private replicas = NODES
  private logStart = 0

  constructor(plan: ScrubPlan, deps: ScenarioDeps) {
    this.plan = plan
    this.deps = deps
    this.load = new SteadyLoad(deps)
    this.draw = new Draw(deps.random.fork('scrub'))
    this.topic = plan.isCompacted ? COMPACTED_TOPIC : 'ledger'
  }

  get counts(): { readonly acked: number } {
    return { acked: this.written.length }
  }

  async run(): Promise<void> {
    const { load, deps } = this
    await load.converge()
    await this.createTopic()
    await this.write(40)
    await load.pass(this.draw.between(S / 20, S / 2))
    await load.inject('segments are damaged', () => {
      for (let at = 0; at < this.plan.damages; at++) this.damage(NODES[at % NODES.length] as number)
    })
    await this.perform()
    await this.write(5)
    await deps.driver.waitUntil(
      'replicas-end-whole',
      () => this.replicas.map((id) => this.whyNotWhole(id)).find(Boolean) ?? null,
    )
    await load.converge()
    await this.read()
    await this.verify(['intact', 'repaired'])
  }

  line(_node: unknown, text: string): void {
    for (const path of ['segment was repaired', 'cannot be repaired yet', 'replica quarantined'])
      if (text.includes(path)) this.paths[path] = (this.paths[path] ?? 0) + 1
  }

  private async createTopic(): Promise<void> {
    const { draw } = this
    const configs = {
      // The jitter gives each replica its own segment boundaries.
      'segment.ms': '80',
      'segment.jitter.ms': String(draw.pick([0, 60])),
      'index.interval.bytes': String(draw.pick([0, 500, 4_096])),
      'min.insync.replicas': '1',
      ...(this.plan.isCompacted && {
        'cleanup.policy': 'compact',
        'min.cleanable.dirty.ratio': String(draw.pick([0.01, 0.6])),
        'delete.retention.ms': String(draw.pick([1_000, 60_000])),
      }),
    }
    await this.load.command(({ admin }) => admin.createTopic({ name: this.topic, assignments: [NODES], configs }))
  }

  private write(batches: number): Promise<void> {
    const { draw, topic, written } = this
    return this.load.command(async (_client, process) => {
      const producer = process.client().producer({ compression: 'none' })
      for (let at = 0; at < batches; at++) {
        const records = Array.from({ length: draw.between(1, 3) }, () => ({
          key: `key-${draw.between(1, KEYS)}`,
          value: draw.chance(15) ? null : `${written.length}`.padEnd(draw.between(5, 300), '.'),
        }))
        const send = async (record: (typeof records)[number]): Promise<Written> => ({
          ...record,
          offset: (await producer.send({ topic, ...record })).offset,
        })
        written.push(...(await Promise.all(records.map(send))))
        await process.sleep(5)
      }
    })
  }

  private damage(node: number): void {
    const { segments } = (this.logOf(node) as ReplicaInspection['log']).inspection
    const at = this.draw.between(0, segments.length - 2)
    const [segment, next] = [segments[at], segments[at + 1]]
    if (segment === undefined || next === undefined) return
    const range = { node, from: segment.baseOffset, below: next.baseOffset }
    const all = [...this.damaged, range]
    const holders = ({ from, below }: DamagedRange): number =>
      new Set(all.filter((other) => other.from < below && from < other.below).map((other) => other.node)).size
    if (all.some((each) => holders(each) === NODES.length)) return
    const how = this.draw.pick(DAMAGE)
    this.damaged.push(range)
    this.deps.trace.add('nemesis', `${how}: ${segment.logPath} of node ${node}, below offset ${range.below}`)
    this.deps.cluster.node(node).machine.storage.corrupt(segment.logPath, how)
  }

  private async perform(): Promise<unknown> {
    const { load, draw, topic } = this
    const { cluster } = this.deps
    const node = draw.pick(NODES)
    switch (this.plan.event) {
      case 'read':
        return this.read()
      case 'verify':
        return this.verify(['intact', 'repaired', 'damaged'])
      case 'power-cut':
        await this.awaitRepairAt(node)
        return load.inject(`power cut of node ${node}`, () => cluster.powerCut(node, S / 5))
      case 'restart':
        return load.inject(`restart of node ${node}`, () => cluster.stop(node, S / 5))
      case 'fewer-replicas':
        this.replicas = [node]
        return load.command(({ admin }) => admin.reassign(topic, [{ partition: 0, replicas: [node] }]))
      case 'delete-records':
        if (this.plan.isCompacted) return null
        this.logStart = draw.between(1, this.written.length - 1)
        return load.command(({ admin }) => admin.deleteRecords(topic, 0, this.logStart))
      default:
        return null
    }
  }

  /** Waits until a random moment in the node's first repair, if it has one. */
  private async awaitRepairAt(node: number): Promise<void> {
    const broker = this.deps.cluster.node(node).running?.broker
    for (
      let waitedUs = 0;
      waitedUs < 3 * S && broker?.context.integrity.status().damagedSegments === 0;
      waitedUs += 10_000
    )
      await this.load.pass(10_000)
    await this.load.pass(this.draw.between(1, 60_000))
  }

  /** The client checks CRCs, so it fails on a batch that a client without that check would accept. */
  private async read(): Promise<void> {
    const records: Written[] = []
    const reading = this.load.command(async (_client, process) => {
      for await (const record of process.client().consumer({ assign: [{ topic: this.topic }], until: 'end' }))
        records.push(toWritten(record))
    })
    const problem = await reading.then(() => this.compare(records), String)
    assertInvariant(problem === null, 'no-wrong-record', () => `a consumer: ${problem}`)
  }

  private async verify(allowed: readonly string[]): Promise<void> {
    const [result] = await this.load.command(({ admin }) => admin.integrity.verify(this.topic))
    assertInvariant(allowed.includes(result?.status ?? ''), 'verify-is-right', () => JSON.stringify(result))
  }

  /** Reads a replica's files without the product's checks. */
  private whyNotWhole(node: number): string | null {
    const log = this.logOf(node)
    if (log === undefined) return `node ${node} has no replica`
    const { segments, delayed, epochs } = log.inspection
    const files = segments.map(({ logPath, size }) => {
      const bytes = new Uint8Array(size)
      const { storage } = this.deps.cluster.node(node).machine
      return bytes.subarray(0, storage.isUnreadable(logPath) ? 0 : Math.max(0, storage.peek(logPath, 0, bytes)))
    })
    const batches = splitBatches(Buffer.concat([...files, ...delayed]))
    let next = segments[0]?.baseOffset
    for (const batch of batches) {
      const epoch = epochs.entries.findLast(({ startOffset }) => startOffset < nextOffset(batch, 0))?.epoch
      if (
        baseOffset(batch, 0) !== next ||
        !crcMatches(batch, 0) ||
        leaderEpoch(batch, 0) !== (epoch ?? leaderEpoch(batch, 0))
      )
        break
      next = nextOffset(batch, 0)
    }
    if (next !== this.written.length || sum(batches.map(({ length }) => length)) !== log.sizeBytes)
      return `node ${node} is intact only below offset ${next}`
    const problem = this.compare(batches.flatMap((batch) => [...readRecords(batch, 0)].map(toWritten)))
    return problem && `node ${node}: ${problem}`
  }

  /** Every record must be the written one. Only compaction may remove any, and it must leave each key's last value. */
  private compare(records: readonly Written[]): string | null {
    const { written, plan } = this
    const wrong = records.find(
      ({ offset, key, value }) => written[offset]?.key !== key || written[offset].value !== value,
    )
    if (wrong !== undefined) return `${JSON.stringify(wrong)} was never written`
    const lastValue = (list: readonly Written[], key: string | null): string | null =>
      list.findLast((record) => record.key === key)?.value ?? null
    const missing = written
      .slice(this.logStart)
      .find(({ offset, key }) =>
        plan.isCompacted
          ? lastValue(records, key) !== lastValue(written, key)
          : !records.some((record) => record.offset === offset),
      )
    return missing === undefined
      ? null
      : `${missing.key} of offset ${missing.offset} is missing or has a wrong last value`
  }

  private logOf(node: number): ReplicaInspection['log'] | undefined {
    return [...(this.deps.cluster.node(node).running?.broker?.inspection.replicas() ?? [])].find(
      ({ topic }) => topic === this.topic,
    )?.log
  }
}

function toWritten({
  offset,
  key,
  value,
}: {
  offset: number
  key: Uint8Array | null
  value: Uint8Array | null
}): Written {
  return { offset, key: key && Buffer.from(key).toString(), value: value && Buffer.from(value).toString() }
}
