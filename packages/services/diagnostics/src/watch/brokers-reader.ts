import { ErrorCode } from '@millrace/base'
import {
  type BackupStatus,
  type BrokerDescription,
  type ClusterHealth,
  type Feature,
  KafkaError,
  type QuorumDescription,
} from '@millrace/client'
import { type QuorumStatus, toQuorumStatus, voterHealth } from '@millrace/operations'
import { parseBackupStatus } from '../judge/backups.ts'
import { BrokerTracker, parseMinFreeBytes } from './broker-tracker.ts'
import { findSilentBrokers, isWithoutController, PROBE_MS, runningObservers } from './liveness.ts'
import { queryBroker, PeriodicTask, type RefreshContext } from './refresh-context.ts'
import { diagnoseUpgrade } from '../judge/upgrade.ts'

const MINUTE_MS = 60_000
/**
 * The timeout for the first request of a refresh. Brokers serve that request from memory, so a timeout means that the
 * cluster is unreachable.
 */
const FIRST_CALL_MS = 5_000
const SECOND_LOOK_MS = 1_000

/** Reads and tracks the cluster's identity, brokers and disks. */
export class BrokersReader {
  clusterId = ''
  clusterName: string | undefined
  controller: number | null = null
  /** What the controller has just said; `none` if there is no active one, and `unknown` if asking failed otherwise. */
  quorum: (QuorumStatus & { readonly observers: readonly number[] }) | 'none' | 'unknown' = 'unknown'
  /** The brokers that the cluster lists as running, but that have just failed to respond. */
  silent: ReadonlySet<number> = new Set()
  /** All brokers in ID order, including those that are down. */
  brokers: readonly BrokerDescription[] = []
  trackers: ReadonlyMap<number, BrokerTracker> = new Map()
  backup: BackupStatus | null = null
  health: ClusterHealth | null = null
  features: readonly Feature[] = []
  /** Whether a broker has reported restore points. If none has, the requests for the backup status are skipped. */
  private hasBackups = false
  private readonly disks = new PeriodicTask(MINUTE_MS)
  private readonly levels = new PeriodicTask(MINUTE_MS)

  /** The IDs of the brokers that are serving clients. */
  get running(): readonly number[] {
    return this.brokers.filter(({ id, fenced }) => !fenced && !this.silent.has(id)).map(({ id }) => id)
  }

  /** Finds out which brokers and controllers respond. Rejects if the cluster does not respond at all. */
  async probe(context: RefreshContext): Promise<void> {
    const { admin, limits } = context
    const { clusterId, brokers, controllerId } = await admin.describeCluster({
      ...limits,
      timeoutMs: FIRST_CALL_MS,
      includeFenced: true,
    })
    this.clusterId = clusterId
    this.brokers = brokers
    this.trackers = new Map(brokers.map(({ id }) => [id, this.trackers.get(id) ?? new BrokerTracker()]))
    const [silent, quorum] = await Promise.all([
      findSilentBrokers(admin, brokers, limits),
      context.gaps.capture('The active controller', () => readQuorum(context, controllerId)),
    ])
    this.silent = silent
    for (const id of silent) context.silent.add(id)
    this.quorum = quorum ?? 'unknown'
    this.controller = typeof this.quorum === 'string' ? null : this.quorum.activeId
  }

  markDue(): void {
    this.disks.markDue()
  }

  /** Reads the rest, after `probe`. */
  async refresh(context: RefreshContext): Promise<void> {
    const { admin, limits, world } = context
    this.health =
      this.controller === null ? null : await context.gaps.capture('Slow brokers', () => admin.health.describe(limits))
    await this.disks.runIfDue(world, () => this.readDisks(context))
    if (this.quorum === 'none') return
    if (this.hasBackups) this.backup = await context.gaps.capture('Restore points', () => admin.backupStatus(limits))
    // During an upgrade, read the features on every refresh, so that the notice disappears as soon as the upgrade is
    // finalized.
    if (diagnoseUpgrade(this.features) !== null) await this.readFeatures(context)
    else await this.levels.runIfDue(world, () => this.readFeatures(context))
  }

  private async readFeatures({ admin, gaps, limits }: RefreshContext): Promise<void> {
    this.features = (await gaps.capture('Feature levels', () => admin.features.describe(limits))) ?? this.features
  }

  private async readDisks(context: RefreshContext): Promise<void> {
    const { admin, gaps, limits, world } = context
    await Promise.all(
      this.running.map((id) =>
        queryBroker(context, { id, what: 'Disks' }, async () => {
          const directories = await admin.logDirs.describe([id], { ...limits, partitions: [] })
          const tracker = this.trackers.get(id) ?? new BrokerTracker()
          tracker.recordDirectories(directories, world.wallMs())
          tracker.integrity = await admin.integrity.describe(id, limits)
          // Ignore errors: free space can be reported even without permission to describe configs.
          const settings = await admin.brokerConfigs(id, limits).catch(() => null)
          if (settings !== null) tracker.minFreeBytes = parseMinFreeBytes(settings)
          if (settings !== null && id === this.running[0])
            this.clusterName = settings.find(({ name }) => name === 'cluster.name')?.value || undefined
          this.hasBackups ||= parseBackupStatus(new Map([[id, settings ?? []]])) !== null
          const isReported = directories.every(({ totalBytes, error }) => error !== null || totalBytes !== null)
          const why = 'The brokers do not report it. Apache Kafka does from version 3.3 on.'
          gaps.set('Space on the disks', isReported ? null : why)
        }),
      ),
    )
  }
}

/**
 * Finds the active controller from the quorum, because with KRaft the metadata response names an arbitrary broker as
 * controller.
 */
async function readQuorum({ admin, limits, world }: RefreshContext, named: number): Promise<BrokersReader['quorum']> {
  const describe = (): Promise<QuorumDescription> => admin.quorum.describe({ ...limits, timeoutMs: PROBE_MS })
  try {
    let quorum = await describe()
    if (quorum.leaderId < 0) return 'none'
    // A new controller may not have heard from all voters yet.
    if (voterHealth(toQuorumStatus(quorum)).some(({ isHealthy }) => !isHealthy)) {
      await new Promise<void>((resolve) => void world.after(SECOND_LOOK_MS, resolve).unref())
      quorum = await describe()
    }
    return { ...toQuorumStatus(quorum), observers: runningObservers(quorum) }
  } catch (error) {
    if (isWithoutController(error)) return 'none'
    // Kafka with ZooKeeper has no quorum.
    if (!(error instanceof KafkaError) || error.code !== ErrorCode.UNSUPPORTED_VERSION) throw error
    return named < 0 ? 'none' : { activeId: named, voters: [], silent: [], observers: [] }
  }
}
