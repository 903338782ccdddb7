import { startServer } from '@millrace/test-servers'
import { drawOf } from '../../../../packages/connect/connect/test/draw.ts'
import { CAN_INSTALL, type InstalledName, startInstalled } from '../../../src/harness/every-column/installed-server.ts'
import type { Started } from '../../../src/harness/every-column/servers.ts'
import { Administrator } from './administrator.ts'
import { Copy } from './copy.ts'
import type { Dialect, SeedServer } from './dialect.ts'
import { Model } from './model.ts'
import { mysqlDialect } from './mysql.ts'
import { Fault } from './oracle.ts'
import { POSTGRES } from './postgres.ts'

const DIALECTS = { postgres: POSTGRES, mysql: mysqlDialect('mysql'), mariadb: mysqlDialect('mariadb') }

export type DatabaseName = keyof typeof DIALECTS
export const DATABASE_NAMES = Object.keys(DIALECTS) as readonly DatabaseName[]
/** PostgreSQL's connector may pause for 30 s between two looks at the catalog. */
export const PATIENCE_MS = 35_000

/** One seed in so many has servers of its own, and a failover. */
const FAILOVER_SEEDS = 4

export interface Outcome {
  readonly seed: number
  /** The kind and the first line of the fault, or null if the seed has passed. */
  readonly fault: { readonly kind: string; readonly summary: string } | null
  /** The settings, the steps and the fault. */
  readonly report: string
}

export interface Plan {
  readonly database: DatabaseName
  readonly seeds: Iterator<number>
  readonly patienceMs: number
  readonly onOutcome: (outcome: Outcome) => void
}

/** Runs seeds on one new server of each version. Returns how often each step, stop and comparison occurred. */
export async function runSeeds(plan: Plan): Promise<ReadonlyMap<string, number>> {
  const dialect = DIALECTS[plan.database]
  const counts = new Map<string, number>()
  const count = (what: string): void => void counts.set(what, (counts.get(what) ?? 0) + 1)
  await using stack = new AsyncDisposableStack()
  const servers = new Map<InstalledName | undefined, Promise<Started>>()
  const serverOf = (seed: number): Promise<Started> => {
    const version = CAN_INSTALL ? dialect.versionOf?.(seed) : undefined
    const start = async (): Promise<Started> =>
      stack.use(await (version === undefined ? startServer(plan.database) : startInstalled(version)))
    const server = servers.get(version) ?? start()
    servers.set(version, server)
    return server
  }
  const work = async (): Promise<void> => {
    for (let next = plan.seeds.next(); next.done !== true; next = plan.seeds.next()) {
      await using own = next.value % FAILOVER_SEEDS === 1 ? await startServer(plan.database) : null
      const { settings } = own ?? (await serverOf(next.value))
      plan.onOutcome(await runSeed(next.value, { ...plan, dialect, server: { settings, own }, count }))
    }
  }
  await Promise.all(Array.from({ length: dialect.concurrency }, work))
  return counts
}

interface SeedDeps extends Plan {
  readonly dialect: Dialect
  readonly server: SeedServer
  readonly count: (what: string) => void
}

async function runSeed(seed: number, deps: SeedDeps): Promise<Outcome> {
  const { dialect, server, patienceMs, count } = deps
  const model = new Model(drawOf(seed))
  const lines: string[] = []
  const startMs = performance.now()
  const note = (line: string): void =>
    void lines.push(`${((performance.now() - startMs) / 1000).toFixed(1).padStart(6)} ${line}`)
  await using database = await dialect.createDatabase(server, `seed_${seed}`, model)
  using copy = new Copy((cause) => count(`stop: ${cause}`))
  const administrator = new Administrator({ dialect, model, database, copy, patienceMs, note, count })
  const settings = Object.entries(administrator.settings).filter(([key]) => !key.startsWith('database.'))
  lines.push(
    `${deps.database}, seed ${seed}, ${database.description}`,
    settings.map((pair) => pair.join('=')).join(' '),
  )
  try {
    await administrator.work()
    return { seed, fault: null, report: lines.join('\n') }
  } catch (error) {
    const { kind, message } = error instanceof Fault ? error : new Fault('error in a step', String(error))
    const replay = `node scripts/run.mjs test-e2e/test/connectors/administrator/main.ts ${deps.database} --seed ${seed}`
    lines.push(message, `  status: ${administrator.connector.status}`, `  replay: ${replay}`)
    return { seed, fault: { kind, summary: message.split('\n', 1).join() }, report: lines.join('\n') }
  } finally {
    await administrator.connector.end('kill')
  }
}
