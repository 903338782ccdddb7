import { randomUuid, SCHEMAS_TOPIC } from '@millrace/base'
import { type Broker, type BrokerContext, type BrokerTiering, metadataMarks } from '@millrace/broker'
import type { Client, ClientOptions } from '@millrace/client'
import type { FollowedImage } from '@millrace/metadata'
import { brokerConfigValue } from '@millrace/settings'
import {
  Bucket,
  encodeSnapshot,
  type ListedSnapshot,
  NOTHING_SAVED,
  type Owner,
  ownerName,
  type SavedState,
  snapshotKey,
} from '@millrace/tiering'
import { readState } from './saved-state.ts'

const KEPT_SNAPSHOTS = 5
/** How often to check for changes that need a new snapshot. The interval grows if snapshots are slow. */
const CHECK_MS = 5000
const SHUTDOWN_MS = 5000
/**
 * The options of the client that reads the cluster's state. It can give up quickly, because any state that it cannot
 * read is copied from the previous snapshot.
 */
const CLIENT = { clientId: 'cluster-snapshots', retryTimeoutMs: 1500, requestTimeoutMs: 10_000 }

export interface TieringNode {
  readonly broker: Broker
  readonly tiering: BrokerTiering
  /** Gives access to clients with the privileges of a node. The caller closes each client. */
  readonly openCluster: () => Promise<{ client(options: Partial<ClientOptions>): Client }>
}

interface Written {
  readonly key: string
  readonly state: SavedState
}

/** Writes the next snapshot. `listed` holds the existing snapshots. */
export async function writeSnapshot(
  source: { readonly broker: BrokerContext; readonly bucket: Bucket },
  { owner, listed }: { readonly owner: Owner; readonly listed: readonly ListedSnapshot[] },
  read: Omit<SavedState, 'takenMs'>,
): Promise<Written> {
  const { world, image } = source.broker
  const state = { ...read, takenMs: world.clock.wallMs() }
  const key = snapshotKey(ownerName(owner), (listed.at(-1)?.sequence ?? 0) + 1, randomUuid(world.random))
  await source.bucket.upload(key, encodeSnapshot(state, (image as FollowedImage).snapshotParts()))
  return { key, state }
}

/**
 * Saves snapshots of the cluster to the bucket. Only the active broker with the lowest ID writes them, but no harm is
 * done if two brokers write at the same time.
 */
export class Snapshots {
  failures = 0
  /** The error of the last attempt, or null if it succeeded. */
  failure: string | null = null
  private readonly node: TieringNode
  private readonly broker: BrokerContext
  private readonly bucket: Bucket
  private readonly intervalMs: number
  private client: Client | null = null
  private last: Written | null = null
  /** The watched values as of the last snapshot. A change in any of them triggers a new snapshot. */
  private marks: readonly unknown[] = []
  private dueUs = 0
  private writerSinceMs: number | null = null
  private polling: Promise<void> = Promise.resolve()
  private isStopping = false

  constructor(node: TieringNode) {
    this.node = node
    this.broker = node.broker.context
    this.bucket = new Bucket(node.tiering.store, this.broker.world)
    this.intervalMs = Number(brokerConfigValue(this.broker.config.properties, 'remote.log.snapshot.interval.ms'))
  }

  /**
   * The age of the oldest data in the last snapshot. If there is no snapshot yet, it is the time since this node became
   * the snapshot writer. Null if this node is not the writer.
   */
  get ageMs(): number | null {
    if (this.writerSinceMs === null) return null
    const { groupsMs, schemasMs } = this.last?.state ?? NOTHING_SAVED
    return Math.max(0, this.broker.world.clock.wallMs() - (Math.min(groupsMs, schemasMs) || this.writerSinceMs))
  }

  start(): void {
    // The loop ends by rejecting when the bucket is closed.
    this.run().catch(() => undefined)
  }

  /** Takes a last snapshot, if that is possible within a few seconds. */
  async stop(): Promise<void> {
    this.isStopping = true
    await Promise.race([this.polling.then(() => this.poll()), this.bucket.sleep(SHUTDOWN_MS)])
    this.bucket.close()
    await this.client?.close({ timeoutMs: 0 })
  }

  private async run(): Promise<void> {
    const { clock } = this.broker.world
    while (!this.isStopping) {
      const startedUs = clock.monotonicUs()
      await (this.polling = this.poll())
      // If bucket ownership is not confirmed yet, check again soon. The confirmation usually takes only a moment.
      const pauseMs = this.node.tiering.ownership.owner === null ? CHECK_MS / 20 : CHECK_MS
      // Pause for three times as long as the snapshot took, so that a large, busy cluster spends at most a quarter of
      // its time on snapshots.
      await this.bucket.sleep(
        Math.min(this.intervalMs, Math.max(pauseMs, (3 * (clock.monotonicUs() - startedUs)) / 1000)),
      )
    }
  }

  private async poll(): Promise<void> {
    const { world } = this.broker
    const { owner, mayWrite } = this.node.tiering.ownership
    if (!this.isWriter) return void (this.writerSinceMs = this.last = this.failure = null)
    this.writerSinceMs ??= world.clock.wallMs()
    if (owner === null || !mayWrite) return
    try {
      this.client ??= (await this.node.openCluster()).client(CLIENT)
      const marks = [
        await this.schemasEnd(this.client),
        ...(await this.bucket.runInTurns(metadataMarks(this.broker.image))),
      ]
      const hasChanged = marks.length !== this.marks.length || marks.some((mark, at) => mark !== this.marks[at])
      if (!hasChanged && this.last !== null && !this.isStopping && world.clock.monotonicUs() < this.dueUs) return
      // Ignore any snapshots that were copied here from an unrelated cluster: neither build on them nor delete them.
      const listed = (await this.bucket.snapshots()).filter(
        (snapshot) => snapshot.owner.token === owner.token || snapshot.owner.counter < owner.counter,
      )
      await this.take(this.client, owner, listed)
      this.marks = marks
      for (const { key } of listed.slice(0, 1 - KEPT_SNAPSHOTS)) await this.bucket.remove(key)
      this.failure = null
    } catch (error) {
      if (this.failure === null) world.log.warn({ error }, 'cannot save a snapshot of the cluster in the bucket')
      this.failures++
      this.failure = (error as Error).message
    }
  }

  private async take(client: Client, owner: Owner, listed: readonly ListedSnapshot[]): Promise<void> {
    const { broker, bucket, last } = this
    const { clock } = broker.world
    const startedMs = clock.wallMs()
    const before =
      last !== null && last.key === listed.at(-1)?.key
        ? last.state
        : ((await bucket.newestSnapshot(listed)).snapshot ?? NOTHING_SAVED)
    const source = { broker, bucket, client }
    this.last = await writeSnapshot(source, { owner, listed }, await readState(source, before))
    const isComplete = Math.min(this.last.state.groupsMs, this.last.state.schemasMs) >= startedMs
    this.dueUs = clock.monotonicUs() + (isComplete ? this.intervalMs : this.intervalMs / 10) * 1000
  }

  /**
   * Whether this node should write the snapshots, as the active broker with the lowest ID. False if the node has lost
   * contact with the controller, because its metadata is then stale.
   */
  private get isWriter(): boolean {
    const { image, config } = this.broker
    const active = [...image.brokers.values()].filter(({ fenced, shuttingDown }) => !fenced && !shuttingDown)
    if (Math.min(...active.map(({ id }) => id)) !== config.nodeId) return false
    const { serving, controllerId } = this.node.broker.status()
    return serving && controllerId !== -1
  }

  private async schemasEnd({ admin }: Client): Promise<unknown> {
    if (this.broker.image.topicByName(SCHEMAS_TOPIC) === null) return null
    const [end] = await admin.partitionOffsets([{ topic: SCHEMAS_TOPIC, partition: 0 }], 'last-stable').catch(() => [])
    return end ?? this.marks[0]
  }
}
