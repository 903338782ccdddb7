import { DEAD_LETTER_CONFIGS, ErrorCode } from '@millrace/base'
import { MetadataApi } from '@millrace/protocol'
import { AdminCall, AdminCalls } from '../admin/calls.ts'
import { UNKNOWN_TOPIC_TIMEOUT_MS } from '../cluster/cluster.ts'
import type { KafkaError } from '../errors.ts'
import { ensureFailureTopic, type FailureTopicDeps } from '../group/handling/failure-topics.ts'
import { withDeadline } from '../retry.ts'
import { AuthorizationError } from '../security/authorization-error.ts'
import { principal } from '../security/principal.ts'
import { sleep } from '../world.ts'
import { type ConfigDeps, isRefusal } from './group-config.ts'
import { isDenied, operationsRequest } from './read-access.ts'

const RETRY_MS = 2_000

/**
 * Keeps a worker out of its group until it can create and write its dead letter topic. Holding a failed job until then
 * is not enough: each broken connection or crash uses up a delivery, and the broker drops the job after the last one.
 */
export class DeadLetterAccess {
  /** Why the worker waits before it joins, or null. */
  wait: string | null = null
  private readonly deps: ConfigDeps & FailureTopicDeps

  constructor(deps: ConfigDeps & FailureTopicDeps) {
    this.deps = deps
  }

  /** Waits for as long as the brokers refuse. It does not create the topic, because most queues never need it. */
  async prepare(topic: string): Promise<void> {
    const { cluster, group, signal } = this.deps
    const what = `group ${group} waits until it can write failed jobs to ${topic} (deadLetter: false discards them)`
    while (!signal.aborted) {
      const refusal = await this.findRefusal(topic)
      if (refusal === null) break
      const problem =
        refusal instanceof AuthorizationError ? refusal.with({ what }).message : `${what}: ${refusal.message}`
      if (problem !== this.wait) cluster.world.warn('MILLRACE_DEAD_LETTER_WAITS', problem)
      this.wait = problem
      await sleep(cluster.world, RETRY_MS, signal)
    }
    this.wait = null
  }

  private async findRefusal(name: string): Promise<KafkaError | null> {
    const { cluster, pool, signal } = this.deps
    const { world } = cluster
    const call = new AdminCall(new AdminCalls(cluster, pool), cluster.retryPolicy(signal))
    const { topics } = await call.retry(`topic ${name}`, () => call.sendToAny(MetadataApi, operationsRequest([name])))
    const denial = (operation: 'write' | 'create'): KafkaError =>
      new AuthorizationError(`topic ${name}`, {
        principal: principal(cluster.options),
        resourceType: 'topic',
        resourceNames: [name],
        operation,
      })
    const topic = topics.find((entry) => entry.name === name)
    // Brokers report the operations even for a missing topic.
    if (isDenied(topic, 'write')) return denial('write')
    if (topic?.errorCode === ErrorCode.NONE) return null
    // Only the controller knows whether an ACL on the cluster allows the creation, or a policy forbids it.
    const validation = ensureFailureTopic(this.deps, { name, configs: DEAD_LETTER_CONFIGS }, { validateOnly: true })
    const limit = {
      world,
      signal,
      deadline: world.now() + UNKNOWN_TOPIC_TIMEOUT_MS,
      problem: 'no controller responded',
    }
    try {
      await withDeadline(validation, limit)
      return null
    } catch (error) {
      // An outage of the controller or of some brokers does not hold up a worker that has the ACLs.
      if (isRefusal(error)) return error.code === ErrorCode.INVALID_REPLICATION_FACTOR ? null : error
      return isDenied(topic, 'create') ? denial('create') : null
    }
  }
}
