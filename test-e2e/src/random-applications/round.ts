import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { startServer, type TestServer } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import { endSessions } from '../../../packages/connect/e2e/sessions.ts'
import { chanceOf } from '../cluster/chance.ts'
import { KillableWorker } from '../cluster/killable-worker.ts'
import type { DatabaseName } from '../databases/connection.ts'
import { startSmallCluster } from '../databases/small-cluster.ts'
import type { Draw, World } from './dialect.ts'
import { Life, type Outcome } from './life.ts'
import { openMysql } from './mysql.ts'
import { openPostgres } from './postgres.ts'

/** What all rounds have in common. */
export interface Stage {
  readonly database: DatabaseName
  readonly server: TestServer
  readonly cluster: TestCluster
  readonly worker: KillableWorker
}

/** Starts a database server, a cluster and a worker, and ends them afterwards. With MILLRACE_KEEP the log of the worker remains. */
export async function withStage(database: DatabaseName, use: (stage: Stage) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'random-applications-'))
  await using server = await startServer(database)
  await using cluster = await startSmallCluster()
  const worker = await KillableWorker.create(folder)
  try {
    await use({ database, server, cluster, worker })
  } finally {
    await worker.process.kill('SIGKILL')
    if (process.env['MILLRACE_KEEP'] === undefined) rmSync(folder, { recursive: true })
    else process.stdout.write(`the log of the worker is in ${folder}\n`)
  }
}

export interface Round {
  readonly kills: number
  readonly outcomes: readonly Outcome[]
}

/** Longer than a busy machine lets a worker stand still. Otherwise its tasks begin again and again. */
const SESSION_MS = 15_000
/** How long a worker may work before it is killed for the first time. */
const LONGEST_LIFE_MS = 10_000

function drawOf(seed: number): Draw {
  const chance = chanceOf(seed)
  return (limit) => Math.floor(chance() * limit)
}

function open({ database, server }: Stage, name: string): Promise<World> {
  return database === 'postgres' ? openPostgres(server, name) : openMysql(database, server, name)
}

/** Several applications at once, whose connectors run in one worker. It is killed again and again while they work, and at least once. */
export async function playRound(stage: Stage, seeds: readonly number[], steps: number): Promise<Round> {
  const { cluster, worker } = stage
  const [first = 0] = seeds
  const isExact = drawOf(first)(2) === 0
  await worker.configure({ bootstrap: cluster.bootstrap, isExact, sessionMs: SESSION_MS })
  const lives = await Promise.all(
    seeds.map(async (seed) => {
      const world = await open(stage, `seed_${seed}`)
      return Life.begin({ seed, world, worker, client: cluster.client, draw: drawOf(seed) })
    }),
  )
  const ending = new AbortController()
  const killing = killAgain(stage, drawOf(first + 1_000_000), ending.signal)
  // It also fails when the stage is left because of another error.
  killing.catch(() => undefined)
  await Promise.all(lives.map((life) => life.work(steps))).finally(() => ending.abort())
  const kills = await killing
  const outcomes = await Promise.all(lives.map((life) => life.judge()))
  await Promise.all(lives.map((life) => life.close()))
  return { kills, outcomes }
}

async function killAgain({ cluster, worker }: Stage, draw: Draw, signal: AbortSignal): Promise<number> {
  for (let kills = 0; ; kills++) {
    // Its lives grow, so that it gets to answer on a busy machine, too.
    await sleep(draw(LONGEST_LIFE_MS) + 1_000 * kills, undefined, { signal }).catch(() => undefined)
    if (signal.aborted && kills > 0) return kills
    await worker.process.kill('SIGKILL')
    await endSessions(cluster)
    await worker.replace()
  }
}
