import { ErrorCode } from '@millrace/base'
import {
  type BackupStatus,
  type BrokerDescription,
  type ClusterHealth,
  type Feature,
  KafkaError,
} from '@millrace/client'
import { parseBackupStatus } from '../judge/backups.ts'
import { BrokerTracker, parseMinFreeBytes } from './broker-tracker.ts'
import { queryBroker, PeriodicTask, type RefreshContext } from './refresh-context.ts'
import { diagnoseUpgrade } from '../judge/upgrade.ts'

const MINUTE_MS = 60_000
/**
 * The timeout for the first request of a refresh. Brokers serve that request from memory, so a timeout means that the
 * cluster is unreachable.
 */
const FIRST_CALL_MS = 5_000

/** Reads and tracks the cluster's identity, brokers and disks. */
export class BrokersReader {
  clusterId = ''
  clusterName: string | undefined
  controller: number | null = null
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
    return this.brokers.filter(({ fenced }) => !fenced).map(({ id }) => id)
  }

  /** Refreshes the cluster and broker data. Rejects if the cluster does not respond. */
  async refresh(context: RefreshContext): Promise<void> {
    const { admin, limits, world } = context
    const { clusterId, brokers, controllerId } = await admin.describeCluster({
      ...limits,
      timeoutMs: FIRST_CALL_MS,
      includeFenced: true,
    })
    this.clusterId = clusterId
    this.brokers = brokers
    this.trackers = new Map(brokers.map(({ id }) => [id, this.trackers.get(id) ?? new BrokerTracker()]))
    this.controller = await context.gaps.capture('The active controller', () => activeController(context, controllerId))
    this.health =
      this.controller === null ? null : await context.gaps.capture('Slow brokers', () => admin.health.describe(limits))
    await this.disks.runIfDue(world, () => this.readDisks(context))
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
async function activeController({ admin, limits }: RefreshContext, named: number): Promise<number | null> {
  try {
    const { leaderId } = await admin.quorum.describe(limits)
    return leaderId < 0 ? null : leaderId
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== ErrorCode.UNSUPPORTED_VERSION) throw error
    return named < 0 ? null : named
  }
}
