// Applies events to a running shop, and checks the shop's data after each event.
import { type DatabaseServer, startDatabase } from '../../../../examples/shop/src/run/database.ts'
import { LAST_RELEASE, releasedProgram } from '../../harness/cluster/released-program.ts'
import { Deployment } from './deployment.ts'
import type { ShopEvent } from './event.ts'

export interface Outcome {
  /** The names of the events, joined by `+`. */
  readonly event: string
  readonly seconds: number
  /** The number of orders acknowledged since the previous check. */
  readonly orders: number
  /** How often each service exited with an error and was restarted. A crash alone is not a failure. */
  readonly crashes: Readonly<Record<string, number>>
  /** The problems found. Empty if the events took effect, orders are flowing again and the data matches the ledger. */
  readonly problems: readonly string[]
  /** After a problem, the directories that have the logs. */
  readonly logs: readonly string[]
}

export class EventRunner {
  #database: DatabaseServer | null = null
  #deployment: Deployment | null = null
  #isClosed = false
  readonly #tell: Deployment['tell']

  constructor(tell: Deployment['tell'] = () => undefined) {
    this.#tell = tell
  }

  /** Runs the events concurrently, reusing the previous deployment if possible. */
  async run(events: readonly ShopEvent[]): Promise<Outcome> {
    const deployment = await this.#deploymentFor(events)
    deployment.tell = this.#tell
    const [startMs, placed, crashed] = [performance.now(), deployment.shop.placed(), deployment.crashes()]
    const problems = await findProblems(deployment, events)
    const crashes = [...deployment.crashes()].map(
      ([service, all]) => [service, all - (crashed.get(service) ?? 0)] as const,
    )
    const outcome = {
      event: events.map(({ name }) => name).join('+'),
      seconds: Math.round((performance.now() - startMs) / 1000),
      orders: deployment.shop.placed() - placed,
      crashes: Object.fromEntries(crashes.filter(([, count]) => count > 0)),
      problems,
      logs: problems.length > 0 ? deployment.directories : [],
    }
    if (problems.length > 0 || events.some(({ isFinal }) => isFinal)) await this.#closeShop(problems.length > 0)
    return outcome
  }

  async close(): Promise<void> {
    this.#isClosed = true
    try {
      await this.#closeShop()
    } finally {
      await this.#database?.close()
    }
  }

  async #deploymentFor(events: readonly ShopEvent[]): Promise<Deployment> {
    if (this.#isClosed) throw new Error('the runner is closed')
    const release = events.some(({ beginsOnRelease }) => beginsOnRelease)
      ? await releasedProgram(LAST_RELEASE)
      : undefined
    if (release !== undefined) await this.#closeShop()
    this.#database ??= await startDatabase()
    return (this.#deployment ??= await Deployment.open(this.#database.url, release))
  }

  async #closeShop(keep = false): Promise<void> {
    const deployment = this.#deployment
    this.#deployment = null
    await deployment?.close(keep)
  }
}

async function findProblems(deployment: Deployment, events: readonly ShopEvent[]): Promise<readonly string[]> {
  const before = await captureFailure('before the event', deployment.ready())
  if (before.length > 0) return before
  const ends = events.map(() => Promise.withResolvers<void>())
  const failures = await Promise.all(
    events.map(({ name, run }, at) => {
      const others = Promise.all(ends.filter((_, other) => other !== at).map(({ promise }) => promise))
      return captureFailure(name, run(deployment, others)).finally(() => ends[at]?.resolve())
    }),
  )
  if (failures.flat().length > 0) return failures.flat()
  const after = await captureFailure('after the event', deployment.more())
  return after.length > 0 ? after : (await deployment.verdict()).problems
}

function captureFailure(step: string, work: Promise<void>): Promise<string[]> {
  return work.then(
    () => [],
    (error: unknown) => [`${step}: ${error instanceof Error ? error.message : String(error)}`],
  )
}
