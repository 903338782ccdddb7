import { Draw } from '@millrace/base'
import type { Client } from '@millrace/client'
import type { TierModel } from '../../invariants/tiers/tier-model.ts'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import { drawLocalRetention, drawRetention, type TieredStep, type TieredTopic } from './plan.ts'
import type { TieredContext } from './context.ts'

const CALL = { timeoutMs: 3_000 }
const RETRY_MS = 200
const COPY_DISABLED = 'remote.log.copy.disable'

/** Creates and changes the topics, with the real client. Its steps may overlap, and may fail. */
export class TieredAdmin {
  readonly process: ClientProcess
  private readonly context: TieredContext
  private readonly admin: Client['admin']
  private readonly draw: Draw

  constructor(context: TieredContext) {
    this.context = context
    this.process = context.machines.process('admin', 'admin')
    this.admin = this.process.client(TIMEOUTS).admin
    this.draw = new Draw(context.env.random.fork('administration'))
  }

  /**
   * Recreates the topic whenever it is missing. Once the faults have ended, also re-enables the topic's uploads if they
   * are disabled. Never returns.
   */
  async maintain(topic: TieredTopic): Promise<void> {
    const { name, partitions, replicas, configs } = topic
    for (;;) {
      const [model] = this.partitionsOf(topic)
      if (model === undefined)
        await this.attempt(
          `creates ${name}`,
          this.admin.createTopic({ name, partitions, replicationFactor: replicas, configs }, CALL),
        )
      else if (this.context.isCalm && model.settings.get(COPY_DISABLED) === 'true') await this.switchCopying(model)
      await this.process.sleep(RETRY_MS)
    }
  }

  async step(what: TieredStep['do']): Promise<void> {
    const { draw, context } = this
    const isDrastic = what === 'switch-tiering' || what === 'recreate-topic'
    const topic = draw.pick(context.plan.topics.filter(({ isVolatile }) => isVolatile || !isDrastic))
    const models = this.partitionsOf(topic)
    if (models.length === 0) return
    const model = draw.pick(models)
    if (what === 'delete-records') await this.deleteRecords(model)
    else if (what === 'reassign') await this.reassign(model, topic)
    else if (what === 'switch-tiering') await this.switchTiering(model)
    else if (what === 'switch-copying') await this.switchCopying(model)
    else if (what === 'limit-retention') await this.alter(model, drawRetention(draw))
    else await this.attempt(`deletes ${topic.name}`, this.admin.deleteTopic(topic.name, CALL))
  }

  private async deleteRecords(model: TierModel): Promise<void> {
    const { draw, context } = this
    const { requested } = context.checks
    const { name, state, end, uncleanEpoch } = model.log
    const before = draw.pick([
      end,
      model.head.endOffset,
      draw.between(0, end),
      draw.between(0, end >> 1),
      draw.between(0, end >> 1),
    ])
    requested.set(name, Math.max(before, requested.get(name) ?? 0))
    const deletion = this.admin.deleteRecords(state.topic, state.partition, before, CALL)
    // The result is ambiguous if a stale leader may still serve a deleted topic with the same name.
    const isUnambiguous = !context.checks.all.some(
      ({ log, isDeleted }) => isDeleted && log.name === name && log.watches.size > 0,
    )
    const isDone = await this.attempt(`deletes ${name} below ${before}`, deletion)
    if (isDone && isUnambiguous && model.log.uncleanEpoch === uncleanEpoch)
      model.goneBelow = Math.max(model.goneBelow, before)
  }

  /**
   * Reassigns a partition with a random number of replicas. Varying the number creates new replicas even in a
   * three-broker cluster.
   */
  private async reassign({ log }: TierModel, topic: TieredTopic): Promise<void> {
    const { draw, admin } = this
    const free = [...this.context.brokers]
    const length = draw.between(Math.min(2, topic.replicas), topic.replicas)
    const replicas = Array.from({ length }, () => free.splice(draw.between(0, free.length - 1), 1)).flat()
    const { partition } = log.state
    await this.attempt(
      `moves ${log.name} to ${replicas.join()}`,
      admin.reassign(topic.name, [{ partition, replicas }], CALL),
    )
    await this.attempt('elects preferred leaders', admin.electLeaders('preferred', undefined, CALL))
  }

  /**
   * Toggles tiered storage. If that turns tiered storage off, usually turns it back on after a delay of up to two
   * seconds.
   */
  private async switchTiering(model: TierModel): Promise<void> {
    if (model.isTiered) {
      await this.alter(model, { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
      if (this.draw.chance(30)) return
      await this.process.sleep(this.draw.pick([1, 200, 2_000]))
    }
    await this.alter(model, { 'remote.storage.enable': 'true' })
  }

  /**
   * Toggles uploads. They can be disabled only if local retention equals total retention. The value -2 makes the two
   * equal.
   */
  private switchCopying(model: TierModel): Promise<boolean> {
    return model.settings.get(COPY_DISABLED) === 'true'
      ? this.alter(model, { [COPY_DISABLED]: 'false', ...drawLocalRetention(this.draw) })
      : this.alter(model, { [COPY_DISABLED]: 'true', 'local.retention.ms': '-2', 'local.retention.bytes': '-2' })
  }

  private alter({ log: { state } }: TierModel, changes: Record<string, string>): Promise<boolean> {
    return this.attempt(
      `sets ${JSON.stringify(changes)} for ${state.topic}`,
      this.admin.alterTopicConfigs(state.topic, changes, CALL),
    )
  }

  private async attempt(what: string, call: Promise<unknown>): Promise<boolean> {
    const failure = await call.then(() => null, String)
    this.context.trace('admin', `${what}: ${failure ?? 'done'}`)
    return failure === null
  }

  private partitionsOf({ name }: TieredTopic): readonly TierModel[] {
    return this.context.checks.living.filter(({ log }) => log.state.topic === name)
  }
}
