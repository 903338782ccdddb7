import {
  pluralize,
  ErrorCode,
  isInternalTopic,
  MillraceError,
  SCHEMAS_TOPIC,
  toChunks,
  type Uuid,
  ZERO_UUID,
} from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import { type Client, KafkaError, type RestoreReport } from '@millrace/client'
import {
  clusterSource,
  clusterSourceRecord,
  restoreAttempt,
  restoredClusterRecords,
  restoreBlocker,
  type RestoreStep,
  rowRecord,
} from '@millrace/metadata'
import { lacksAuthorizer } from '@millrace/security'
import type { ClusterRestoreRequest } from '@millrace/protocol'
import { type Bucket, mapConcurrently, NOTHING_SAVED, ownerName, type RestorePoint, Takeover } from '@millrace/tiering'
import { readErasures } from './restore-erasures.ts'
import { abortHanging } from './restore-fencing.ts'
import { checkOneHistory, type RestorePlan } from './restore-plan.ts'
import { planRestore } from './restore-point-plan.ts'
import { damagedPoint, refusal } from './restore-points.ts'
import { buildReport, offsetsAfterGaps, type RestoredOffset, restoredOffsets } from './restore-report.ts'
import { brokerOverrides, clusterProperties, tooFewBrokers } from './restore-settings.ts'
import { registryStep, sendStep, topicSteps } from './restore-steps.ts'
import { type RestoreContext, runTask } from './restore-tasks.ts'
import { appendTierGaps } from './restore-tier-gaps.ts'
import { readState } from '../backup/saved-state.ts'
import { writeSnapshot } from '../backup/snapshots.ts'
import { salvageTiers } from './restore-salvage.ts'

const RECORDS_PER_STEP = 500
/**
 * How long to wait for groups to become empty. Members that joined before the restore can no longer send heartbeats, so
 * their sessions expire.
 */
const MEMBERS_LEAVE_SECONDS = 120
const HAS_MEMBERS: ReadonlySet<number> = new Set([ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.NON_EMPTY_GROUP])

/** One attempt to restore a cluster. It resumes the work of earlier attempts. */
export class ClusterRestore {
  private readonly context: RestoreContext
  private readonly broker: BrokerContext
  private readonly bucket: Bucket
  private readonly request: ClusterRestoreRequest

  constructor(context: RestoreContext, request: ClusterRestoreRequest) {
    this.context = context
    this.broker = context.node.broker.context
    this.bucket = context.bucket
    this.request = request
  }

  run(client: Client): Promise<RestoreReport> {
    return this.request.dryRun ? this.dryRun(client) : this.restore(client)
  }

  /**
   * Reports what a restore would do. On the cluster that owns the bucket, this shows what would be lost if the cluster
   * failed now.
   */
  private async dryRun(client: Client): Promise<RestoreReport> {
    const isOwner = this.context.node.tiering.ownership.state === 'owned'
    const plan = await this.plan(isOwner ? null : this.broker.image.tierOwner)
    const refusals = isOwner
      ? []
      : [await this.notEmpty(client), tooFewBrokers(this.broker.image, plan.topics), this.unenforcedAcls(plan)]
    const notes = [
      ...refusals.flatMap((error) => (error === null ? [] : [`${error.message} ${error.fix}`])),
      ...plan.notes,
    ]
    return this.bucket.runInTurns(buildReport({ ...plan, notes }, { isDryRun: true }))
  }

  private async restore(client: Client): Promise<RestoreReport> {
    const { broker, bucket } = this
    const takeover = await this.takeOver(client)
    // Plan again after the takeover, because the old owner may have changed the bucket since the first plan.
    const planned = await this.plan(broker.image.tierOwner)
    refuse(await this.damaged(planned))
    const salvaged = await salvageTiers(this.context, planned)
    let plan = await this.restoreMetadata(await appendTierGaps(this.context, salvaged))
    if (plan.point === null) await this.restoreSchemas(client, plan)
    else plan = await this.restoreLogs(client, plan, plan.point)
    const offsets = restoredOffsets(plan)
    await this.restoreGroups(client, [...offsets, ...offsetsAfterGaps(plan, broker.image)])
    // Save a snapshot with the new leader epochs and producer IDs before clients can write. Otherwise a second restore
    // from this bucket would assign the same epochs and IDs again.
    this.context.progress('saving a snapshot of the restored cluster')
    const owner = await takeover.confirm()
    await this.send(registryStep(broker, plan, owner.counter - 1))
    const source = { broker, bucket, client }
    // Keep the old end offsets, so that another restore can still report what is missing.
    const state = { ...(await readState(source, { ...plan.snapshot, offsets })), ends: plan.snapshot.ends }
    await writeSnapshot(source, { owner, listed: await bucket.snapshots() }, state)
    const report = await bucket.runInTurns(buildReport(plan, { isDryRun: false }))
    await bucket.put(`restores/${ownerName(owner)}-${this.context.attempt}.json`, Buffer.from(JSON.stringify(report)))
    await this.send({ step: 'end' })
    return report
  }

  /** Brokers without an authorizer would stop serving clients as soon as the ACLs are restored. */
  private unenforcedAcls({ snapshot }: RestorePlan): MillraceError | null {
    if (!lacksAuthorizer(this.broker.config.properties, snapshot.image.acls)) return null
    return refusal(
      'The backup has ACLs, but this cluster has no authorizer to enforce them.',
      'Set authorizer.class.name and super.users on all nodes. To allow everything, set authorizer.class.name to an empty value.',
    )
  }

  /** Takes ownership of the bucket. Changes nothing until all checks have passed. */
  private async takeOver(client: Client): Promise<Takeover> {
    const { image, world } = this.broker
    refuse(await this.notEmpty(client))
    const token = image.tierOwner as Uuid
    const plan = await this.plan(token)
    refuse(tooFewBrokers(image, plan.topics) ?? this.unenforcedAcls(plan))
    const takeover = new Takeover({
      bucket: this.bucket,
      clock: world.clock,
      token,
      progress: this.context.progress,
    })
    // Make sure that the old cluster is gone before checking for damage. A cluster that is still running keeps
    // replacing manifests, which can make the bucket look damaged.
    if (!this.request.force) {
      await takeover.checkAbandoned()
      refuse(await this.damaged(plan))
    }
    refuse(await this.notEmpty(client))
    await this.send({ step: 'begin' })
    await takeover.claim(this.context.attempt)
    return takeover
  }

  /**
   * Restores the metadata, and returns the plan updated to match the topics that now exist. These can differ from the
   * planned topics: a topic that an earlier attempt created is kept as it is, even if the bucket has changed since that
   * attempt.
   */
  private async restoreMetadata(plan: RestorePlan): Promise<RestorePlan> {
    const { image, world } = this.broker
    this.context.progress('restoring settings, users and ACLs')
    if (plan.point !== null && clusterSource(image) === null)
      await this.send({ records: [clusterSourceRecord({ point: plan.point.key, isLoaded: false })] })
    for (const records of toChunks(
      restoredClusterRecords(plan.snapshot.image, image, {
        nowMs: world.clock.wallMs(),
        laterOwners: plan.laterOwners,
      }),
      RECORDS_PER_STEP,
    ))
      await this.send({ records })
    const backup = plan.snapshot.image
    // This cluster begins each erasure again.
    for (const [id, erasure] of await readErasures(this.bucket, { known: backup, backup }))
      await this.send({ records: [rowRecord('erasure', id, erasure)] })
    let done = 0
    for (const topics of topicSteps(plan)) {
      this.context.progress(`creating topics: ${done} of ${plan.topics.length}`)
      await this.send({ topics })
      done += topics.length
    }
    const topics = plan.topics.map((topic) => {
      const created = image.topics.get(topic.topicId)?.partitions ?? []
      const partitions = topic.partitions
        .slice(0, created.length)
        .map((entry, at) =>
          entry.emptyAt === undefined ? { ...entry, head: image.tierHead(topic.topicId, at) } : entry,
        )
      return { ...topic, partitions, replicationFactor: created[0]?.replicas.length ?? 0 }
    })
    return { ...plan, topics }
  }

  /**
   * Restores the partition logs. Returns the plan, updated with the groups and schemas that the restored logs contain.
   */
  private async restoreLogs(client: Client, plan: RestorePlan, point: RestorePoint): Promise<RestorePlan> {
    const { broker, bucket, context } = this
    const { allowMissing } = this.request
    const task = { point: point.key, sourceId: ZERO_UUID, targetId: ZERO_UUID, allowMissing }
    const skipped = await runTask(context, point, { ...task, kind: 'load' })
    await this.send({ records: [clusterSourceRecord({ point: point.key, isLoaded: true })] })
    await runTask(context, point, { ...task, kind: 'fence' })
    if (allowMissing) {
      context.progress('aborting the transactions that have lost their markers')
      await abortHanging(client, broker.image)
    }
    this.context.progress('reading the restored groups')
    const { offsets, schemas, groupsMs } = await readState({ broker, bucket, client }, NOTHING_SAVED)
    if (groupsMs === 0) throw new MillraceError('UNREACHABLE', 'Some group coordinators are not available.')
    return { ...plan, damage: [...plan.damage, ...skipped], snapshot: { ...plan.snapshot, offsets, schemas } }
  }

  private async restoreSchemas(client: Client, { snapshot: { schemas, image } }: RestorePlan): Promise<void> {
    if (image.topicByName(SCHEMAS_TOPIC) === null) return
    this.context.progress(`restoring ${pluralize(schemas.length, 'record')} of the schema registry`)
    const bytesOf = (text: string | null): Uint8Array | null => (text === null ? null : Buffer.from(text, 'base64'))
    const { latest: written } = await client.admin.offsets(SCHEMAS_TOPIC, 0)
    const producer = client.producer()
    for (const chunk of toChunks(schemas.slice(written), 100))
      await Promise.all(
        chunk.map(({ key, value }) =>
          producer.send({ topic: SCHEMAS_TOPIC, partition: 0, key: bytesOf(key), value: bytesOf(value) }),
        ),
      )
  }

  private async restoreGroups({ admin }: Client, offsets: readonly RestoredOffset[]): Promise<void> {
    const groups = [...Map.groupBy(offsets, ({ group }) => group)]
    let done = 0
    await mapConcurrently(groups, async ([group, rows]) => {
      const calls = rows[0]?.isShare === true ? admin.shareGroups : admin.groups
      for (const chunk of toChunks(rows, RECORDS_PER_STEP))
        await this.onceEmpty(group, () => calls.alterOffsets(group, chunk))
      this.context.progress(`restoring offsets: ${++done} of ${pluralize(groups.length, 'group')}`)
    })
  }

  private async onceEmpty(group: string, change: () => Promise<void>): Promise<void> {
    for (let seconds = 0; ; seconds++)
      try {
        return await change()
      } catch (error) {
        if (!(error instanceof KafkaError) || !HAS_MEMBERS.has(error.code) || seconds >= MEMBERS_LEAVE_SECONDS)
          throw error
        this.context.progress(`waiting for the sessions of the members of group ${group.slice(0, 200)} to expire`)
        await this.bucket.sleep(1000)
      }
  }

  private plan(token: Uuid | null): Promise<RestorePlan> {
    const { maxReplicationFactor: max, atMs, fromSnapshot } = this.request
    const { image } = this.broker
    const target = {
      token,
      properties: clusterProperties(this.broker),
      overrides: brokerOverrides(image),
      maxReplicationFactor: max < 1 ? Infinity : max,
      progress: this.context.progress,
    }
    const begun = clusterSource(image)?.point
    const hasTopics = [...image.topics.values()].some(({ name }) => !isInternalTopic(name) && name !== SCHEMAS_TOPIC)
    const continuesSnapshot = restoreAttempt(image) !== null && begun === undefined && hasTopics
    return planRestore(this.bucket, target, { atMs, begun, fromSnapshot: fromSnapshot || continuesSnapshot })
  }

  private async send(step: Partial<RestoreStep>): Promise<void> {
    // Check for cancellation: this sleep rejects if the attempt was cancelled.
    await this.bucket.sleep(0)
    await sendStep(this.broker.controller, {
      attempt: this.context.attempt,
      step: 'add',
      records: [],
      topics: [],
      ...step,
    })
  }

  private async notEmpty({ admin }: Client): Promise<MillraceError | null> {
    const { image } = this.broker
    if (restoreAttempt(image) !== null) return null
    await checkOneHistory(this.bucket)
    const owner = (await this.bucket.owners()).at(-1)
    if (owner?.token === image.tierOwner)
      return owner.counter === 1
        ? refusal(
            `${this.bucket.url} has only the data of this cluster.`,
            'Start a new cluster with the remote.log.storage.url of the lost one, including its prefix.',
          )
        : refusal(
            `This cluster was already restored from ${this.bucket.url}.`,
            'The report is in the folder restores/ of the bucket.',
          )
    const hasSchemas = image.topicByName(SCHEMAS_TOPIC) !== null && (await admin.offsets(SCHEMAS_TOPIC, 0)).latest > 0
    const blocker =
      restoreBlocker(image) ?? (hasSchemas ? `it is not empty, but has schemas in ${SCHEMAS_TOPIC}` : null)
    if (blocker === null) return null
    return refusal(
      `This cluster cannot be restored: ${blocker}.`,
      'Use a new cluster. If applications have created the topics, stop them and delete the topics.',
    )
  }

  private async damaged({ damage, point }: RestorePlan): Promise<MillraceError | null> {
    if (damage.length === 0 || this.request.allowMissing) return null
    if (point !== null) {
      const { message, fix } = await damagedPoint(this.context, point, damage)
      return refusal(message, `${fix} --dry-run lists all the damage, and --allow-missing restores the rest.`)
    }
    return refusal(
      ['Objects in the bucket are missing or corrupt:', ...damage.slice(0, 10)].join('\n  '),
      '--dry-run lists all of them. Recover them from older object versions, or add --allow-missing to restore the rest.',
    )
  }
}

function refuse(error: MillraceError | null): void {
  if (error !== null) throw error
}
