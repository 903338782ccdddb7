// Kills workers and databases while rows change, then checks that the topics have every change exactly once.
import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { HAS_SERVERS } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest'
import { endSessions } from '../../connect/e2e/sessions.ts'
import { drawOf } from '../../connect/test/draw.ts'
import { configure, startCluster, startWorkerProcess, type WorkerProcess } from '../../connect/test/workers.ts'
import { type Flavour, useDatabase } from './databases.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const PLUGIN = fileURLToPath(new URL('../src/index.ts', import.meta.url))
const ROUNDS = 2 * inject('depth')
/** The number of rows that exist before the connector starts. */
const OLD_MOVES = 5_000

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mariadb', 'mysql'])('%s', (flavour) => {
  const database = useDatabase(flavour)
  let cluster: TestCluster
  let child: ChildProcess | null = null
  let worker: WorkerProcess
  beforeAll(async () => {
    cluster = await startCluster()
  })
  afterAll(async () => {
    child?.kill('SIGKILL')
    await cluster.close()
  })

  async function startWorker(): Promise<void> {
    const properties = {
      'exactly.once.source.support': 'enabled',
      'session.timeout.ms': '15000',
      'key.converter': 'JsonConverter',
      'key.converter.schemas.enable': 'false',
      'value.converter': 'JsonConverter',
      'value.converter.schemas.enable': 'false',
      'plugin.path': PLUGIN,
    }
    worker = await startWorkerProcess(cluster, properties, (started) => (child = started))
  }

  async function killWorker(): Promise<void> {
    await worker.kill()
    await endSessions(cluster)
  }

  interface Change {
    readonly op: string
    readonly after: { readonly id: number; readonly amount: number } | null
  }

  async function changesIn(topic: string): Promise<readonly Change[]> {
    const changes: Change[] = []
    for await (const { value } of cluster.client.consumer({ assign: [{ topic }], until: 'end' }))
      if (value !== null) changes.push(JSON.parse(Buffer.from(value).toString()) as Change)
    return changes
  }

  it(`has every change once after kills (seed ${SEED})`, async () => {
    const draw = drawOf(SEED)
    await database.empty('bank')
    await database.run(
      'CREATE TABLE bank.accounts (id int PRIMARY KEY, amount int NOT NULL)',
      'CREATE TABLE bank.moves (id int PRIMARY KEY, amount int NOT NULL, note text)',
      `INSERT INTO bank.accounts VALUES ${Array.from({ length: 10 }, (_, id) => `(${id}, 100)`).join()}`,
      `INSERT INTO bank.moves VALUES ${Array.from({ length: OLD_MOVES }, (_, at) => `(${at + 1}, 1, repeat('x', 500))`).join()}`,
    )
    let moves = OLD_MOVES
    /** Moves money in transactions, until the database is killed. */
    const write = async (count: number): Promise<void> => {
      const connection = await database.connect()
      try {
        for (let at = 0; at < count; at++) {
          const [from, to, amount] = [draw(0, 9), draw(0, 9), draw(1, 20)]
          await connection.query('BEGIN')
          await connection.query(`UPDATE bank.accounts SET amount = amount - ${amount} WHERE id = ${from}`)
          await connection.query(`UPDATE bank.accounts SET amount = amount + ${amount} WHERE id = ${to}`)
          await connection.query(`INSERT INTO bank.moves (id, amount) VALUES (${moves + 1}, ${amount})`)
          await connection.query('COMMIT')
          moves++
        }
      } finally {
        connection.destroy()
      }
    }
    await startWorker()
    const config = { 'connector.class': flavour, ...database.config('bank'), 'exactly.once.support': 'required' }
    await configure(worker, 'bank', config)

    // Kill the worker during the snapshot, so that the snapshot starts over.
    await expect.poll(async () => (await changesIn('shop.bank.moves')).length).toBeGreaterThan(0)
    await killWorker()
    await startWorker()
    const idsOf = async (...kinds: readonly string[]): Promise<readonly number[]> =>
      (await changesIn('shop.bank.moves')).flatMap(({ op, after }) => (kinds.includes(op) ? (after?.id ?? []) : []))
    // Wait for the snapshot to complete. Otherwise each kill would restart it, and no row would come from the binlog.
    const isLogged = async (): Promise<boolean> => {
      await write(1)
      return (await idsOf('c')).length > 0
    }
    await expect.poll(isLogged, { timeout: 120_000, interval: 500 }).toBe(true)

    for (let round = 0; round < ROUNDS; round++) {
      await write(draw(5, 40))
      if (round === 0 || draw(1, 100) <= 40)
        await database.run(`ALTER TABLE bank.moves ADD column_${round} int DEFAULT ${round}`)
      await write(draw(5, 40))
      await sleep(draw(0, 800))
      if (round % 2 === 0) {
        await killWorker()
        await write(draw(5, 40))
        await startWorker()
      } else {
        await database.server.kill()
        await database.server.start()
      }
    }
    await write(5)

    await expect.poll(() => idsOf('c'), { timeout: 120_000, interval: 500 }).toContain(moves)
    const created = await idsOf('c')
    expect(created).toEqual([...new Set(created)].toSorted((one, other) => one - other))
    expect(new Set(await idsOf('r', 'c')).size).toBe(moves)
    const accounts = await database.run('SELECT id, amount FROM bank.accounts ORDER BY id')
    const last = new Map((await changesIn('shop.bank.accounts')).map(({ after }) => [after?.id, after?.amount]))
    expect(Array.from(accounts, ({ id }) => last.get(Number(id)))).toEqual(accounts.map(({ amount }) => Number(amount)))
    await worker.kill()
  })
})
