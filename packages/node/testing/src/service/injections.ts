// Each scenario begins with one running instance, which has committed the first part of the input. It also ends with
// one running instance. Faults are triggered by requests, never by timing, so a scenario can be reproduced from its
// name alone.
import { nearestName, partitionName } from '@millrace/base'
import type { GroupMember } from '@millrace/client'
import { Stall } from './deployment.ts'
import { invalid } from './options.ts'
import { NotExercised, type RunContext } from './run.ts'
import type { Trigger } from './traffic.ts'

export interface Fault {
  readonly trigger: Trigger
  /**
   * How long to hold back the service's output before killing the service. This is longer than the service's commit
   * interval, so that a service that commits without waiting for its output has time to do so.
   */
  readonly commitWindowMs: number
}

export interface Scenario {
  readonly name: string
  readonly description: string
  /**
   * The kind of request that triggers the fault. `work` means the first request that is either output or an offset
   * commit. `final-commit` means the end of a transaction, or a non-transactional offset commit.
   */
  readonly at: 'output' | 'commit' | 'transaction-end' | 'final-commit' | 'work'
  readonly inject: (context: RunContext, fault: Fault) => Promise<void>
  /** Whether the scenario runs once per output topic, because a service may await only some of its sends. */
  readonly isPerTopic?: boolean
  /** Whether the scenario runs only if the user requests it. */
  readonly isOptional?: boolean
}

const SCENARIOS: readonly Scenario[] = [
  {
    name: 'kill-before-output',
    description: 'The service is killed before its output reaches the broker.',
    at: 'output',
    inject: killBefore,
    isPerTopic: true,
  },
  {
    name: 'kill-before-commit',
    description: 'The service is killed before its commit or acknowledgement reaches the broker.',
    at: 'commit',
    inject: killImmediatelyBefore,
  },
  {
    name: 'kill-before-transaction-end',
    description: 'The service is killed before the end of its transaction reaches the broker.',
    at: 'transaction-end',
    inject: killImmediatelyBefore,
  },
  {
    name: 'kill-after-commit',
    description: 'The service is killed as soon as the broker has applied its commit.',
    at: 'final-commit',
    inject: killAfter,
  },
  {
    name: 'lose-output-response',
    description: 'The broker writes the output, but the connection closes before the response.',
    at: 'output',
    inject: strike('lose-response'),
  },
  {
    name: 'lose-commit-response',
    description: 'The broker applies the commit, but the connection closes before the response.',
    at: 'final-commit',
    inject: strike('lose-response'),
  },
  {
    name: 'move-partition',
    description: 'A second instance takes a partition, works on it, and gives it back.',
    at: 'work',
    inject: movePartition,
  },
  {
    name: 'pause-until-replaced',
    description: 'The service is paused in the middle of its work, and resumes after a second instance has done it.',
    at: 'work',
    inject: pauseUntilReplaced,
  },
  {
    name: 'sigterm',
    description: 'The service gets SIGTERM while one of its requests is in flight.',
    at: 'work',
    inject: terminate,
  },
  // This scenario is optional because a correct service may send the rejected record to a dead letter topic. The check
  // would report that record as lost.
  {
    name: 'reject-output',
    description: 'The broker rejects the output once, with an error that clients do not retry.',
    at: 'output',
    inject: strike('reject'),
    isOptional: true,
  },
]

/** A scenario, with the topics whose output can trigger it. */
export interface PlannedScenario extends Scenario {
  readonly topics: readonly string[]
}

/** Returns the scenarios with these names, or the default ones. Throws for an unknown name. */
export function planScenarios(
  names: readonly string[] | undefined,
  outputs: readonly string[],
): readonly PlannedScenario[] {
  const all = SCENARIOS.flatMap((scenario): readonly PlannedScenario[] =>
    scenario.isPerTopic === true && outputs.length > 1
      ? outputs.map((topic) => ({ ...scenario, name: `${scenario.name}:${topic}`, topics: [topic] }))
      : [{ ...scenario, topics: outputs }],
  )
  if (names === undefined) return all.filter(({ isOptional }) => isOptional !== true)
  const isNamed = ({ name }: Scenario, given: string): boolean => `${name}:`.startsWith(`${given}:`)
  const unknown = names.find((given) => !all.some((scenario) => isNamed(scenario, given)))
  if (unknown === undefined) return all.filter((scenario) => names.some((given) => isNamed(scenario, given)))
  const known = all.map(({ name }) => name)
  const nearest = nearestName(unknown, known)
  throw invalid(
    `There is no scenario "${unknown}".`,
    `${nearest === null ? '' : `Did you mean ${nearest}? `}The scenarios are ${known.join(', ')}.`,
  )
}

export function triggerOf({ at, topics }: PlannedScenario): Trigger {
  return ({ kind, text, records = [] }) => {
    const isOutput = records.some(({ topic }) => topics.includes(topic ?? ''))
    if (at === 'output') return isOutput
    if (at === 'work') return isOutput || kind === 'commit'
    if (at === 'final-commit')
      return kind === 'transaction-end' || (kind === 'commit' && !text.startsWith('TxnOffsetCommit'))
    return kind === at
  }
}

/** Writes more input until the triggering request arrives. */
async function provoke({ feed, deployment, settings }: RunContext, hasCome: () => boolean): Promise<void> {
  while (feed.hasMore) {
    await feed.writeNext()
    await asPrecondition(deployment.until(() => (hasCome() ? null : feed.pendingCommits())))
    if (await deployment.within(2 * settings.settleMs, hasCome)) return
  }
  throw new NotExercised('The service committed all input without the request or the response that triggers the fault.')
}

/**
 * Runs a step that must succeed before the fault can be injected. If the service stalls here, the check is inconclusive
 * rather than failed, because the test setup may be to blame.
 */
async function asPrecondition<T>(step: Promise<T>, hint = ''): Promise<T> {
  try {
    return await step
  } catch (error) {
    throw error instanceof Stall ? new NotExercised(`${hint}${error.message}`, { cause: error }) : error
  }
}

async function restart({ deployment, feed }: RunContext): Promise<void> {
  deployment.allowRestarts()
  deployment.start(1)
  await deployment.until(feed.pendingFetches)
}

async function killBefore(context: RunContext, { trigger, commitWindowMs }: Fault): Promise<void> {
  const { traffic, deployment, feed } = context
  const hold = traffic.hold(trigger)
  await provoke(context, hold.hasArrived)
  deployment.allowRestarts()
  await deployment.within(commitWindowMs, async () => (await feed.pendingCommits()) === null)
  await deployment.end(1, 'SIGKILL')()
  hold.release()
  await restart(context)
}

function killImmediatelyBefore(context: RunContext, { trigger }: Fault): Promise<void> {
  return killBefore(context, { trigger, commitWindowMs: 0 })
}

async function killAfter(context: RunContext, { trigger }: Fault): Promise<void> {
  const { traffic, deployment } = context
  let untilExit: (() => Promise<void>) | undefined
  traffic.strikeOnce({ trigger, effect: 'lose-response', onStruck: () => (untilExit = deployment.end(1, 'SIGKILL')) })
  await provoke(context, () => untilExit !== undefined)
  await untilExit?.()
  await restart(context)
}

function strike(effect: 'lose-response' | 'reject'): Scenario['inject'] {
  return async (context, { trigger }) => {
    let hasStruck = false
    const onStruck = (): void => {
      hasStruck = true
      context.deployment.allowRestarts()
    }
    context.traffic.strikeOnce({ trigger, effect, onStruck })
    await provoke(context, () => hasStruck)
  }
}

async function terminate(context: RunContext, { trigger }: Fault): Promise<void> {
  const { traffic, deployment, settings } = context
  const hold = traffic.hold(trigger)
  await provoke(context, hold.hasArrived)
  const untilExit = deployment.end(1, 'SIGTERM')
  // Before releasing the held request, give the service time to exit. A service that exits without waiting for the
  // response then loses the request.
  await deployment.within(settings.settleMs, () => traffic.openConnections === 0)
  hold.release()
  await untilExit()
  await restart(context)
}

const TWO_INSTANCES = 'The service fails in a rebalance, or its ports and IDs do not depend on MILLRACE_INSTANCE. '

/** Waits until the groups are stable, their member count satisfies `fits`, and every input partition has an owner. */
async function rebalanced(
  { deployment, feed }: RunContext,
  fits: (members: number) => boolean,
): Promise<readonly GroupMember[]> {
  let members: readonly GroupMember[] = []
  await deployment.until(async () => {
    const groups = await deployment.groups()
    members = groups.flatMap((group) => group.members)
    const owned = new Set(members.flatMap(({ assignment }) => assignment.map(partitionName)))
    const isDone =
      fits(members.length) &&
      groups.every(({ state }) => state === 'Stable') &&
      feed.partitions.every((name) => owned.has(name))
    return isDone ? null : { what: 'complete a rebalance', fix: 'Let the consumer rejoin its group, or exit.' }
  })
  return members
}

async function initialMembers(context: RunContext): Promise<readonly GroupMember[]> {
  if ((await context.deployment.groups()).length === 0)
    throw new NotExercised('The service assigns its partitions itself.')
  return asPrecondition(rebalanced(context, () => true))
}

async function movePartition(context: RunContext): Promise<void> {
  const { deployment, feed, traffic } = context
  const before = await initialMembers(context)
  deployment.start(2)
  const members = await asPrecondition(
    rebalanced(context, (count) => count >= 2 * before.length),
    TWO_INSTANCES,
  )
  const added = members.filter(({ memberId }) => before.every((member) => member.memberId !== memberId))
  const moved = added.flatMap(({ assignment }) => assignment.map(partitionName))
  if (!moved.some((partition) => feed.continuesIn(partition)))
    throw new NotExercised('The second instance got no partition with three records. Give more keys or partitions.')
  traffic.note(2, { kind: 'fault', text: `takes ${moved.join(', ')}` })
  await feed.writeNext()
  await asPrecondition(deployment.until(feed.pendingCommits), TWO_INSTANCES)
  deployment.allowRestarts()
  await deployment.end(2, 'SIGTERM')()
  await deployment.expireSessions(before.length)
  await rebalanced(context, (count) => count <= before.length)
}

async function pauseUntilReplaced(context: RunContext, { trigger }: Fault): Promise<void> {
  const { deployment, feed, traffic } = context
  await initialMembers(context)
  let isPaused = false
  // Hold requests only until the first instance is paused. With a fixed `port`, the two instances cannot be told apart,
  // so the second instance's requests would otherwise be held too.
  const hold = traffic.hold((request) => !isPaused && trigger(request))
  await provoke(context, hold.hasArrived)
  const resume = await deployment.pause()
  isPaused = true
  deployment.start(2)
  await asPrecondition(
    rebalanced(context, () => true),
    TWO_INSTANCES,
  )
  await asPrecondition(deployment.until(feed.pendingCommits), TWO_INSTANCES)
  await deployment.end(2, 'SIGTERM', 'process')()
  await deployment.expireSessions()
  deployment.allowRestarts()
  resume()
  hold.release()
  await rebalanced(context, () => true)
}
