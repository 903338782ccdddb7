import { Draw } from '@millrace/base'
import { type Operation, Violation } from '@millrace/history-checker'
import type { Incarnation } from '@millrace/sim-world'
import { UserClient } from '../../user/user-client.ts'
import type { SimClient } from '../client.ts'
import { CopyingProgram } from './copying.ts'
import { FollowingProgram } from './following.ts'
import { type ProgramPlan, RECREATED_TOPIC } from './plan.ts'
import { ProducingProgram } from './producing.ts'
import type { Program, ProgramDeps } from './program.ts'
import { groupOf, ReadingProgram } from './reading.ts'
import { RecreatingProgram } from './recreating.ts'

const POLL_INTERVAL_MS = 100
/** How long group members may take to catch up after the last record is written. */
const CATCH_UP_MS = 60_000
/** The time allowed for the final offset commits. */
const COMMITTED_MS = 3_000

/** Programs that work with the same topics. */
interface Cohort {
  readonly deps: ProgramDeps
  readonly programs: readonly Program[]
  /** The consumer groups that these programs belong to. */
  readonly groups: readonly string[]
  /** The history of `RECREATED_TOPIC`, which is checked separately from the other topics. */
  readonly recreated: { readonly operations: readonly Operation[]; readonly owner: RecreatingProgram } | null
}

type Shared = Omit<ProgramDeps, 'handled' | 'isOver'>

/** The programs of a run that use the real client. */
export class Programs {
  private readonly incarnation: Incarnation
  private readonly handled = new Map<string, Set<string>>()
  private readonly cohorts: readonly Cohort[]
  /**
   * The hosts with idempotent producers, whose records must be in the log in the order of the `send` calls. Other
   * producers are exempt, because a request that they abandoned may still arrive late.
   */
  private readonly orderly: ReadonlySet<string>
  private isOver = false

  constructor(shared: Shared, plans: readonly ProgramPlan[]) {
    this.incarnation = shared.incarnation
    this.orderly = new Set(
      plans.flatMap((programPlan) =>
        programPlan.kind === 'producer' && programPlan.options.idempotent ? programPlan.name : [],
      ),
    )
    const [others, recreated] = [false, true].map((is) => plans.filter((plan) => usesRecreatedTopic(plan) === is))
    this.cohorts = [
      this.createCohort(shared, others ?? []),
      ...(recreated === undefined || recreated.length === 0 ? [] : [this.recreatedCohort(shared, recreated)]),
    ]
  }

  start(): void {
    for (const program of this.all) program.start()
  }

  /** Whether records may still be written. */
  get isWriting(): boolean {
    return this.all.some((program) => !program.isDone && !(program instanceof ReadingProgram))
  }

  /** Called after the last write. Calls `done` when the members have handled every record and closed. */
  finish(client: SimClient, done: () => void): void {
    void this.end(client).then(done, (error: unknown) =>
      client.schedule.post(0, this.incarnation, () => {
        throw error
      }),
    )
  }

  private get all(): readonly Program[] {
    return this.cohorts.flatMap(({ programs }) => programs)
  }

  private createCohort(shared: Shared, plans: readonly ProgramPlan[]): Cohort {
    const deps = { ...shared, handled: this.handled, isOver: () => this.isOver }
    const programs = plans.map((plan) => {
      const draw = new Draw(shared.context.env.random.fork(`program ${plan.name}`))
      return createProgram(deps, plan, draw)
    })
    const groups = new Set(plans.flatMap((plan) => (plan.kind === 'member' ? groupOf(plan) : [])))
    for (const group of groups) this.handled.set(group, new Set())
    return { deps, programs, groups: [...groups], recreated: null }
  }

  private recreatedCohort(shared: Shared, plans: readonly ProgramPlan[]): Cohort {
    const operations: Operation[] = []
    const topics = shared.topics.slice(0, 1).map((topic) => ({ ...topic, name: RECREATED_TOPIC, partitions: 2 }))
    const begun = (operation: Operation): void => void operations.push(operation)
    const cohort = this.createCohort({ ...shared, topics, begun, ended: () => undefined }, plans)
    const owner = cohort.programs.find((candidate) => candidate instanceof RecreatingProgram)
    return owner === undefined ? cohort : { ...cohort, recreated: { operations, owner } }
  }

  private async end(client: SimClient): Promise<void> {
    const user = new UserClient(client)
    for (const cohort of this.cohorts) await this.catchUp(cohort, client, user)
    await user.sleep(COMMITTED_MS)
    this.isOver = true
    while (this.all.some(({ isDone }) => !isDone)) await user.sleep(POLL_INTERVAL_MS)
  }

  private async catchUp({ deps, groups, recreated }: Cohort, { view }: SimClient, user: UserClient): Promise<void> {
    const records: { readonly value: string; readonly at: string }[] = []
    for (const { name } of deps.topics) {
      while (view.partitionsOf(name).length === 0) await user.sleep(POLL_INTERVAL_MS)
      for (const { partition } of view.partitionsOf(name).slice()) {
        const log = await user.read(name, partition, 0)
        checkOrder(log, this.orderly, `${name}-${partition}`)
        records.push(...log.map((value, offset) => ({ value, at: `${name}-${partition}@${offset}` })))
      }
    }
    if (recreated !== null) checkRecreated(records, recreated.operations, recreated.owner.livingSinceUs)
    const missing = (): readonly string[] =>
      groups.flatMap((group) =>
        records
          .filter(({ value }) => this.handled.get(group)?.has(value) !== true)
          .map(({ value, at }) => `${value} (${at}) by ${group}`),
      )
    for (let waitedMs = 0; missing().length > 0; waitedMs += POLL_INTERVAL_MS) {
      const left = missing()
      if (waitedMs > CATCH_UP_MS)
        throw new Violation(
          'unhandled',
          `${left.length} records were not handled, such as ${left.slice(0, 5).join(', ')}`,
        )
      await user.sleep(POLL_INTERVAL_MS)
    }
  }
}

function usesRecreatedTopic(plan: ProgramPlan): boolean {
  return plan.kind === 'recreator' || ('recreated' in plan && plan.recreated)
}

function createProgram(deps: ProgramDeps, plan: ProgramPlan, draw: Draw): Program {
  switch (plan.kind) {
    case 'producer':
      return new ProducingProgram(deps, plan, draw)
    case 'member':
      return new ReadingProgram(deps, plan, draw)
    case 'follower':
      return new FollowingProgram(deps, plan, draw)
    case 'recreator':
      return new RecreatingProgram(deps, plan, draw)
    default:
      return new CopyingProgram(deps, plan, draw)
  }
}

/** Checks that an idempotent producer's records are in the log exactly once, in `send` order. */
function checkOrder(log: readonly string[], orderly: ReadonlySet<string>, name: string): void {
  const last = new Map<string, number>()
  for (const value of log) {
    const [producer = '', number = '0'] = value.split(':')
    const before = last.get(producer) ?? -1
    if (!orderly.has(producer.split('.')[0] ?? '')) continue
    if (Number(number) <= before)
      throw new Violation('send-order', `${value} is behind ${producer}:${before} in ${name}, but it was sent before`)
    last.set(producer, Number(number))
  }
}

/**
 * Checks that the final incarnation of the topic has every record acknowledged since its creation, and no rejected
 * record.
 */
function checkRecreated(
  records: readonly { readonly value: string; readonly at: string }[],
  operations: readonly Operation[],
  sinceUs: number,
): void {
  const found = new Map(records.map(({ value, at }) => [value, at]))
  for (const { values, outcome, acks, invokedUs } of operations)
    for (const { value } of values) {
      const at = found.get(value)
      if (outcome === 'fail' && at !== undefined)
        throw new Violation('refused-write', `${value} is at ${at}, but its send was reported as not written`)
      if (outcome === 'ok' && acks === -1 && invokedUs > sinceUs && at === undefined)
        throw new Violation('lost-write', `${value} was acknowledged, but it is not in ${RECREATED_TOPIC}`)
    }
}
