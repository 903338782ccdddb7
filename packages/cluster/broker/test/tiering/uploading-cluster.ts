import assert from 'node:assert/strict'
import { ErrorCode } from '@millrace/base'
import { NO_TIER_HEAD, type TierHead } from '@millrace/metadata'
import { decodeManifest, decodeSegmentObject, type Manifest, objectKey } from '@millrace/tiering'
import type { BrokerConfig, TieringStatus } from '../../src/index.ts'
import type { BrokerReplica } from '../../src/replicas/replica.ts'
import { batchOf, SETTINGS } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

type Settings = Readonly<Record<string, string>>

export const TIERED = { 'remote.storage.enable': 'true', 'local.retention.bytes': '1' }

const BROKER = {
  'remote.log.storage.url': 's3://bucket',
  'remote.log.manager.task.interval.ms': '500',
  'remote.log.request.timeout.ms': '1000',
}

/** A cluster with a bucket and topic `t`, whose segments each hold two batches of two records. */
export class UploadingCluster extends VirtualCluster {
  static async with(
    topic: Settings,
    options: { replicas?: number[]; broker?: Settings; config?: Partial<BrokerConfig>; seed?: string } = {},
  ): Promise<UploadingCluster> {
    const { replicas = [1], seed = 'uploads' } = options
    const properties = new Map(Object.entries({ ...BROKER, ...options.broker }))
    const cluster = new UploadingCluster(seed, replicas.length, properties, { ...SETTINGS, ...options.config })
    await cluster.topic('t', [replicas])
    await cluster.configure(topic)
    return cluster
  }

  get leader(): BrokerReplica {
    return this.named(this.controller.partition('t').leader, 't')
  }

  get head(): TierHead {
    return this.controller.image.tierHead(this.leader.topicId, 0) ?? NO_TIER_HEAD
  }

  get status(): TieringStatus {
    return this.broker(this.leader.image.leader).status().tiering as TieringStatus
  }

  get manifest(): Manifest {
    return decodeManifest(this.object(this.head.manifest ?? ''))
  }

  get uploaded(): ReturnType<typeof decodeSegmentObject>[] {
    return this.manifest.segments.map(({ name }) => decodeSegmentObject(this.object(name), name))
  }

  get wallMs(): number {
    return this.broker(this.leader.image.leader).context.world.clock.wallMs()
  }

  get keys(): string[] {
    return [...this.bucket.objects.keys()].filter((key) => key.startsWith('topics/'))
  }

  /** Replaces the topic's settings. */
  async configure(settings: Settings): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    const resources = [{ kind: 2, name: 't', configs }]
    assert.equal(
      this.controller.decide({ kind: 'alterConfigs', validateOnly: false, resources })[0]?.error,
      ErrorCode.NONE,
    )
    await this.pass(50)
  }

  set(resource: { resourceKind: number; resourceName: string }, name: string, value: string): void {
    this.controller.commit([{ name: 'config', value: { ...resource, name, value } }])
  }

  batch(): Uint8Array {
    return batchOf(['a'.repeat(500), 'b'.repeat(500)], this.wallMs)
  }

  async write(batches: number): Promise<void> {
    // Configure the logs directly, because this size is below the minimum for `segment.bytes`.
    for (const id of this.running)
      for (const { log, settings } of this.broker(id).inspection.replicas() as Iterable<BrokerReplica>)
        log.configure({ ...settings.log, segmentBytes: 2500 })
    for (let count = 0; count < batches; count++)
      assert.equal(await this.answer((done) => this.leader.produced.append(this.batch(), -1, done)), ErrorCode.NONE)
  }

  /** Makes the broker's disk appear full whenever its replica is larger than `bytes`. */
  limitDisk(id: number, bytes: number): void {
    const { disk, timers } = this.broker(id).context.world
    disk.volume = (_, done) => {
      const freeBytes = this.named(id, 't').sizeBytes > bytes ? 0 : 2 ** 30
      timers.after(0, () => done(null, { freeBytes, totalBytes: 2 ** 30 }))
    }
  }

  async reaches(condition: () => boolean): Promise<void> {
    assert.ok(await this.until(condition), condition.toString())
  }

  logged(text: string): number {
    return this.log.lines.filter(({ event }) => event.includes(text)).length
  }

  private object(name: string): Uint8Array {
    return this.bucket.objects.get(objectKey(this.leader, name)) as Uint8Array
  }
}
