import { partitionName, pluralize } from '@millrace/base'
import { groupProgress, progressText } from '../group-progress.ts'
import type { DeploymentDeps, Pending } from './deployment.ts'
import type { Driver } from './driver.ts'
import { invalid } from './options.ts'
import { type InputRecord, type ServiceTopics, splitPhases } from './topics.ts'

interface FeedDeps extends Omit<DeploymentDeps, 'commands'> {
  readonly topics: ServiceTopics
  readonly driver: Driver | null
}

/** Writes the input in phases, and tracks the service's progress from its fetches and commits. */
export class Feed {
  /** The partitions that have input. */
  readonly partitions: readonly string[]
  private readonly deps: FeedDeps
  private readonly input: readonly InputRecord[]
  private readonly phases: (readonly InputRecord[])[]

  constructor(deps: FeedDeps, input: readonly InputRecord[]) {
    this.deps = deps
    this.input = input
    this.partitions = [...new Set(input.map(partitionName))]
    this.phases = [...splitPhases(input)]
    if (deps.driver === null && this.phases.some((phase) => phase.length === 0))
      throw invalid(
        `The input has ${pluralize(input.length, 'record')}, and no partition gets the three that are needed before, during and after a fault.`,
        'Give more records. A dozen, three for each of four keys, work well.',
      )
  }

  get hasMore(): boolean {
    return this.phases.length > 0
  }

  /** Whether a partition has records in each of the remaining phases. */
  continuesIn(partition: string): boolean {
    return this.phases.every((phase) => phase.some((record) => partitionName(record) === partition))
  }

  /** Writes this many phases at once. */
  writeNext(count = 1): Promise<void> {
    const phases = this.phases.splice(0, count)
    return this.write(phases.flat(), phases.length)
  }

  writeAborted(): Promise<void> {
    return this.deps.topics.writeAborted(this.input)
  }

  /**
   * Writes all the input one partition at a time, starting with the last partition. A fault could produce such an
   * order.
   */
  async writeByPartition(): Promise<void> {
    await this.write([], this.phases.length)
    for (const records of [...Map.groupBy(this.phases.splice(0).flat(), partitionName).values()].reverse())
      await this.write(records, 0)
  }

  /** Describes the missing fetches, or returns null once the service fetches from every input partition. */
  readonly pendingFetches = (): Pending | null => {
    const { traffic } = this.deps
    const unread = this.partitions.filter((partition) => !traffic.hasFetched(partition))
    if (unread.length === 0) return null
    if (traffic.openConnections > 0)
      return {
        what: `fetch from ${unread.join(', ')}`,
        fix: 'Check the topics of --input, and that the service uses neither TLS nor SASL.',
      }
    return {
      what: `connect to 127.0.0.1:${traffic.ports[0]}`,
      fix: 'Let it read its address from KAFKA_BROKERS, or name its port with --port. The broker has neither TLS nor SASL.',
    }
  }

  /**
   * Describes the offsets that the service has yet to commit. Resolves with null once the service has committed all
   * input written so far, as well as all records in its intermediate topics.
   */
  readonly pendingCommits = async (): Promise<Pending | null> => {
    const { cluster, traffic, settings, driver } = this.deps
    if (driver?.pending) return driver.pending
    const seenEvents = traffic.events.length
    const isTable = (topic: string): boolean =>
      settings.topics[topic]?.records !== undefined && !Object.hasOwn(settings.inputs, topic)
    const groups = await Promise.all([...traffic.groups].map((group) => groupProgress(cluster.client.admin, group)))
    const all = groups.flat().filter(({ topic }) => !isTable(topic))
    const behind = all.filter(({ isCaughtUp }) => !isCaughtUp)
    const unknown = this.partitions.filter(
      (partition) => !all.some((progress) => partitionName(progress) === partition),
    )
    // The groups' offsets are not read atomically, so check for records that the service wrote in the meantime. They
    // may be new input for a group that looked caught up.
    const hasNewWork = traffic.events
      .slice(seenEvents)
      .some(({ records = [] }) => records.some(({ topic }) => all.some((progress) => progress.topic === topic)))
    if (behind.length + unknown.length === 0 && !hasNewWork) return null
    const isOffByOne = behind.length > 0 && behind.every(({ offset, end }) => offset !== null && offset + 1 === end)
    return {
      what: `commit its input (${[...behind.map(progressText), ...unknown.map((name) => `${name} at no offset`)].join(', ')})`,
      fix: isOffByOne
        ? 'Commit the offset of the next record, which is the offset of the handled record plus 1.'
        : 'The service must commit or acknowledge every record, in a group with a fixed name. Give lookup tables with --table.',
    }
  }

  /** Writes these records, and lets the driver begin this many phases. */
  private async write(records: readonly InputRecord[], phases: number): Promise<void> {
    const { traffic, topics, driver } = this.deps
    const partitions = [...new Set(records.map(partitionName))].sort().join(', ')
    const texts = [
      ...(records.length > 0 ? [`${pluralize(records.length, 'input record')} for ${partitions}`] : []),
      ...(driver !== null && phases > 0 ? [driver.add(phases)] : []),
    ]
    if (texts.length > 0) traffic.note(null, { kind: 'input', text: texts.join(', and ') })
    await topics.write(records)
  }
}
