// The law that an ordinary change does not change the result. A seed draws an application, its traffic, and the changes
// that it lives through. Real workers run it on a test cluster, and their results must equal those of plain code.
import { type SchemaRegistry, schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { Random } from '../../model/random.ts'
import { MemoryDisk } from '../../run/memory-disk.ts'
import { Fleet, type SchemaName, type Version } from './fleet.ts'
import { drawPlan, type Plan, planAsText, valueSchemaOf } from './plan.ts'
import { findLookedUp, GLOBAL } from './steps.ts'
import { isStream, PARTITIONERS, type Producer, SPELLINGS, Traffic } from './traffic.ts'
import { awaitResults, compareResults, type VerdictOptions } from './verdict.ts'
import type { WorkerProcess } from './worker-process.ts'

export const CHANGE_LAW = 'an ordinary change does not change the result'

export interface LawOptions {
  /** The traits that no seed gets. */
  readonly without?: readonly string[]
  /** How long wrong results may stay the same before they count as a violation. */
  readonly patienceMs?: number
  /** Receives the story as it happens, with the log of the workers. */
  readonly trace?: (line: string) => void
}

export interface Report {
  readonly story: string[]
  /** Empty if the law holds. */
  readonly violations: string[]
}

const SCHEMAS: readonly SchemaName[] = ['key', 'event', 'row', 'state']
const ROUNDS = 3
const SHOWN_DIFFERENCES = 6

/** Creates a cluster that seeds can share. It has no retention, because the records are dated in the past. */
export function clusterForLaw(): Promise<TestCluster> {
  const properties = {
    'log.retention.ms': '-1',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
  }
  return createTestCluster({ registry: true, properties })
}

export async function checkChanges(cluster: TestCluster, seed: number, options: LawOptions = {}): Promise<Report> {
  const { admin } = cluster.client
  try {
    return await new Life(cluster, seed, options).live()
  } finally {
    const topics = (await admin.listTopics()).map(({ name }) => name)
    await admin.deleteTopics(topics.filter((topic) => topic.split(/[.-]/)[0] === `law${seed}`))
  }
}

type Change = () => Promise<void>

/** Ends a run at its first violation. */
class Violation extends Error {}

class Life {
  private readonly report: Report = { story: [], violations: [] }
  private readonly cluster: TestCluster
  private readonly registry: SchemaRegistry
  private readonly options: LawOptions
  private readonly random: Random
  private readonly name: string
  private readonly plan: Plan
  private readonly traffic: Traffic
  private fleet!: Fleet
  private version: Version = { key: 0, event: 0, row: 0, state: 0 }
  /** The version that was deployed before this one. */
  private former = this.version
  /** The newest version of each schema that a producer or a worker may have written. */
  private readonly written = { ...this.version }
  /** The partition counts of the topics that have grown in this round. */
  private readonly grown = new Map<Producer, number>()
  /** The disks of the workers that have stopped. */
  private readonly disks: MemoryDisk[] = []
  private diskCount = 0

  constructor(cluster: TestCluster, seed: number, options: LawOptions) {
    const random = (this.random = new Random(seed))
    this.cluster = cluster
    this.registry = schemaRegistry({ url: cluster.registry })
    this.options = options
    this.name = `law${seed}`
    this.plan = drawPlan({ name: this.name, seed, random, registry: this.registry, without: options.without ?? [] })
    this.traffic = new Traffic(cluster, this.name, random, this.plan.producers)
  }

  async live(): Promise<Report> {
    const { cluster, name, plan, random, report } = this
    for (const line of planAsText(plan)) this.tell(line)
    await cluster.client.admin.createTopics(
      plan.producers.map(({ topic, partitions }) => ({ name: `${name}.${topic}`, partitions })),
    )
    this.fleet = await this.openFleet(name)
    try {
      // The topics and schemas may have a history when the application first starts.
      await this.traffic.send()
      if (random.chance(0.4)) await this.evolve()
      if (random.chance(0.25) && plan.traits.includes('partitions')) await this.addPartitions()
      await this.traffic.send()
      await this.startWorker()
      await this.settle()
      for (let left = ROUNDS; left > 0; left--) await this.round()
      if (plan.traits.includes('transactions')) await this.holdTransaction()
      await this.changeRowsBetweenLookups()
      await this.finish()
    } catch (error) {
      report.violations.push(error instanceof Violation ? error.message : `${(error as Error).stack}`)
    } finally {
      await this.fleet[Symbol.asyncDispose]()
      await this.traffic[Symbol.asyncDispose]()
    }
    return report
  }

  /** Makes a few changes under traffic, and checks the results. */
  private async round(): Promise<void> {
    const { random, traffic, plan } = this
    const isStopped = random.chance(0.4)
    const having = (trait: Plan['traits'][number], ...changes: Change[]): Change[] =>
      plan.traits.includes(trait) ? changes : []
    const [grow, evolve] = [() => this.addPartitions(), () => this.evolve()]
    const changes = [
      ...having('partitions', grow, grow, () => grow().then(grow)),
      ...(plan.evolving.length > 0 ? [evolve, evolve, evolve, () => this.rollBack()] : []),
      ...having('partitioners', () => this.changePartitioner()),
      ...having('spellings', () => this.changeSpelling()),
      ...having('clocks', () => this.useWrongClock()),
      () => this.replaceWorker(),
    ]
    if (plan.traits.includes('resets') && random.chance(0.3)) await this.skipRecord()
    await traffic.send()
    if (isStopped) for (const process of this.fleet.processes) await this.end(process)
    for (let left = random.int(1, 3); left > 0; left--) {
      await random.pick(changes)()
      await traffic.send()
    }
    if (isStopped && plan.traits.includes('resets')) await this.resetOffsets()
    if (this.fleet.processes.length === 0) await this.startWorker()
    await this.settle()
  }

  /** Stops the application when it has processed everything, and makes it skip the next record of a stream. */
  private async skipRecord(): Promise<void> {
    if (this.traffic.streams.length === 0) return
    const producer = this.random.pick(this.traffic.streams)
    const topic = `${this.name}.${producer.topic}`
    for (const process of this.fleet.processes) await this.end(process)
    await this.traffic.sendUnwanted(producer)
    const offset = this.traffic.ends.get(`${topic}/0`) ?? 0
    this.tell(`an operator skips a record of ${producer.topic}`)
    await this.cluster.client.admin.groups.alterOffsets(this.name, [{ topic, partition: 0, offset }])
    await this.startWorker()
  }

  /** Replays a table from its beginning, or sets the offsets of a stream to those that the group shows. */
  private async resetOffsets(): Promise<void> {
    const { groups } = this.cluster.client.admin
    const { topic: input } = this.random.pick(this.plan.producers)
    // A worker that was killed may have left a transaction open, whose offsets would replace the new ones.
    await this.fleet.abortTransactions()
    const shown = (await groups.offsets(this.name)).filter(({ topic }) => topic === `${this.name}.${input}`)
    if (shown.length === 0 || input === GLOBAL) return
    this.tell(`an operator ${isStream(input) ? 'sets the present offsets of' : 'replays'} ${input}`)
    await groups.alterOffsets(
      this.name,
      shown.map(({ topic, partition, offset }) => ({ topic, partition, offset: isStream(input) ? offset : 0 })),
    )
  }

  private async useWrongClock(): Promise<void> {
    if (this.traffic.streams.length === 0) return
    const producer = this.random.pick(this.traffic.streams)
    this.tell(`${producer.topic} gets records from a wrong clock`)
    await this.traffic.sendWithWrongClock(producer)
  }

  private async holdTransaction(): Promise<void> {
    if (this.traffic.streams.length === 0) return
    const producer = this.random.pick(this.traffic.streams)
    this.tell(`a transaction stays open in one partition of ${producer.topic}`)
    await this.traffic.sendInLongTransaction(producer)
    await this.settle()
  }

  private async changeRowsBetweenLookups(): Promise<void> {
    const table = this.plan.producers.find(({ topic }) => topic === findLookedUp(this.plan.steps))
    if (table === undefined) return
    if (this.random.chance(0.7)) for (const process of this.fleet.processes) await this.end(process)
    this.tell(`the rows of ${table.topic} change between the records that look them up`)
    await this.traffic.sendInTurns(table)
    if (this.fleet.processes.length === 0) await this.startWorker()
    await this.settle()
  }

  private async changeSpelling(): Promise<void> {
    const producer = this.random.pick(this.plan.producers)
    producer.spelling = this.random.pick(SPELLINGS.filter((other) => other !== producer.spelling))
    this.tell(`${producer.topic} now has ${producer.spelling} keys`)
    await this.traffic.send()
  }

  private async addPartitions(): Promise<void> {
    const { random, grown } = this
    const producer = random.pick(this.plan.producers)
    const [total, isNoticed] = [
      (grown.get(producer) ?? producer.partitions) + random.pick([1, 1, 2, 3]),
      random.chance(0.8),
    ]
    this.tell(`${producer.topic} grows to ${total} partitions${isNoticed ? '' : ', which its producer notices later'}`)
    await this.cluster.client.admin.createPartitions(`${this.name}.${producer.topic}`, total)
    grown.set(producer, total)
    if (isNoticed) producer.partitions = total
  }

  /** Replaces a producer by one that is written with another client library. */
  private async changePartitioner(): Promise<void> {
    const producer = this.random.pick(this.plan.producers)
    producer.partitioner = this.random.pick(PARTITIONERS.filter((other) => other !== producer.partitioner))
    this.tell(`${producer.topic} now partitioned by ${producer.partitioner}`)
    await this.traffic.send()
  }

  /** Changes a schema, and upgrades the application and the producers in an order that the registry allows. */
  private async evolve(): Promise<void> {
    const { random, plan } = this
    if (plan.evolving.length === 0) return
    const schema = random.pick(plan.evolving)
    const lineage = this.plan.lineages[schema]
    for (let left = random.int(1, 2); left > 0; left--) {
      const change = await lineage.evolve()
      if (change !== null) this.tell(`${schema} schema ${lineage.latest}: ${change}`)
    }
    if (random.chance(0.3)) await this.upgradeProducers(schema)
    if (schema === 'state' || random.chance(0.8)) await this.deploy({ ...this.version, [schema]: lineage.latest })
    await this.upgradeProducers(schema)
  }

  private async upgradeProducers(schema: SchemaName): Promise<void> {
    const lineage = this.plan.lineages[schema]
    const own = this.plan.producers.filter(({ topic }) => schema === 'key' || schema === valueSchemaOf(topic))
    const chosen = own.filter(() => this.random.chance(0.6))
    if (chosen.length === 0 || lineage.latest === 0 || !(await lineage.canRead(this.version[schema], lineage.latest)))
      return
    this.tell(`${chosen.map(({ topic }) => topic).join(' and ')} now written with ${schema} schema ${lineage.latest}`)
    for (const producer of chosen)
      producer[schema === 'key' ? 'key' : 'value'] = lineage.codec(this.registry, lineage.latest)
    this.written[schema] = lineage.latest
    await this.traffic.send()
  }

  private async rollBack(): Promise<void> {
    if (await this.canRead(this.former)) await this.deploy(this.former)
  }

  /** Replaces the workers with those of another version, unless that is refused before anything is written. */
  private async deploy(next: Version): Promise<void> {
    const { fleet, version } = this
    const changed = SCHEMAS.filter((schema) => next[schema] !== version[schema])
    if (changed.length === 0) return
    const what = `the application gets ${changed.map((schema) => `${schema} schema ${next[schema]}`).join(' and ')}`
    const [refusal] = await fleet.refusals(next)
    if (refusal !== undefined) return this.expectRefusal(next, `${what}, which is refused: ${refusal}`)
    for (const schema of changed) this.written[schema] = Math.max(this.written[schema], next[schema])
    const old = fleet.processes
    const isRolling = this.random.chance(0.6) && old.length > 0 && (await this.canRead(version))
    this.tell(`${what}${isRolling ? ' in a rolling upgrade' : ''}`)
    ;[this.former, this.version] = [version, next]
    if (isRolling) await this.startWorker()
    if (isRolling) await this.traffic.send()
    for (const process of old) await this.end(process)
    if (!isRolling && old.length > 0) await this.startWorker()
  }

  /** The worker must refuse what the check refuses. The deployed version then stays, and must remain exact. */
  private async expectRefusal(next: Version, refusal: string): Promise<void> {
    const { fleet } = this
    this.tell(refusal)
    const [anyway] = await fleet.refusals(this.version)
    if (anyway !== undefined) await this.startWorker()
    if (anyway !== undefined) throw new Violation(`the check refuses the deployed version: ${anyway}`)
    const process = await fleet.start(next, new MemoryDisk('refused'))
    if (process.worker !== null) throw new Violation('a worker starts although the check refuses its version')
    await fleet.stop(process)
  }

  private async canRead(version: Version): Promise<boolean> {
    for (const schema of SCHEMAS)
      if (!(await this.plan.lineages[schema].canRead(version[schema], this.written[schema]))) return false
    return true
  }

  /** Adds a second worker, removes one of two, or restarts the only one. */
  private async replaceWorker(): Promise<void> {
    const { processes } = this.fleet
    if (processes.length === 0) return
    if (this.random.chance(0.5) || processes.length > 1) await this.end(this.random.pick(processes))
    if (processes.length === 1) await this.startWorker()
  }

  private async startWorker(): Promise<void> {
    const used = this.random.chance(0.6) ? this.disks.pop() : undefined
    this.tell(`a worker starts on ${used === undefined ? 'an empty' : 'a used'} disk`)
    const { error } = await this.fleet.start(this.version, used ?? new MemoryDisk(`disk${++this.diskCount}`))
    if (error !== null) throw new Violation(`a worker does not start: ${error}`)
  }

  private async end(process: WorkerProcess): Promise<void> {
    const isKilled = this.random.chance(0.7) && this.plan.traits.includes('kills')
    if (process.error !== null) throw new Violation(`a worker stops: ${process.error}`)
    this.tell(`a worker is ${isKilled ? 'killed' : 'stopped'}`)
    await (isKilled ? this.fleet.kill(process) : this.fleet.stop(process))
    this.disks.push(process.disk)
  }

  /** Checks the results, and ends the round. */
  private async settle({ isComplete = false } = {}): Promise<void> {
    const faults = await awaitResults(this.verdictOptions(isComplete))
    if (faults.length > 0) throw new Violation(summarize(faults))
    this.tell('the results are right')
    for (const [producer, total] of this.grown) producer.partitions = total
    this.grown.clear()
    this.traffic.nextRound()
  }

  /** Uses the state once more, closes the windows, and checks that closing the workers adds no result. */
  private async finish(): Promise<void> {
    const { fleet, traffic } = this
    await traffic.send()
    await this.settle()
    await traffic.closeWindows()
    await this.settle({ isComplete: true })
    for (const process of fleet.processes) await fleet.stop(process)
    await fleet.readToEnd()
    const faults = compareResults(this.verdictOptions(true))
    if (faults.length > 0) throw new Violation(summarize(faults))
  }

  private verdictOptions(isComplete: boolean): VerdictOptions {
    const { cluster, fleet, traffic } = this
    const { steps } = this.plan
    return {
      admin: cluster.client.admin,
      fleet,
      traffic,
      steps,
      isComplete,
      patienceMs: this.options.patienceMs ?? 20_000,
    }
  }

  private openFleet(name: string): Promise<Fleet> {
    const { steps, lineages, run } = this.plan
    const trace = (line: string): void => this.options.trace?.(`    ${line}`)
    return Fleet.open(this.cluster, { name, prefix: this.name, steps, lineages, run, trace })
  }

  private tell(line: string): void {
    this.report.story.push(line)
    this.options.trace?.(line)
  }
}

function summarize(faults: readonly string[]): string {
  const more = faults.length > SHOWN_DIFFERENCES ? [`and ${faults.length - SHOWN_DIFFERENCES} more`] : []
  return [...faults.slice(0, SHOWN_DIFFERENCES), ...more].join('\n        ')
}
