import { copyFileSync, createWriteStream, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { queryOnce } from '../../harness/databases/connection.ts'
import { NOTES } from './application.ts'
import type { Side } from './dialect.ts'
import type { ApplicationRun } from './application-run.ts'

/**
 * Saves the evidence needed to diagnose a mismatch into `directory`. Anything that cannot be collected is listed in
 * `missing.txt`.
 */
export async function keepEvidence(run: ApplicationRun, directory: string, faults: readonly string[]): Promise<void> {
  rmSync(directory, { recursive: true, force: true })
  for (const part of ['topics', 'source', 'target']) mkdirSync(join(directory, part), { recursive: true })
  await writeLines(join(directory, 'differences.txt'), faults)
  await writeLines(join(directory, 'statements.txt'), run.journal.lines)
  for (const [topic, lines] of run.replay.lines) await writeLines(join(directory, 'topics', `${topic}.jsonl`), lines)
  const results = await Promise.allSettled([
    keepTables(run, 'source', directory),
    keepTables(run, 'target', directory),
    keepServerLog(run, directory),
    keepConnectors(run, directory),
  ])
  const errors = results.flatMap((result) => (result.status === 'rejected' ? String(result.reason) : []))
  if (errors.length > 0) await writeLines(join(directory, 'missing.txt'), errors)
}

/** Writes line by line, because all lines together can exceed the maximum length of a string. */
function writeLines(file: string, lines: readonly string[]): Promise<void> {
  const ended = lines.map((line) => `${line}\n`)
  return pipeline(ended, createWriteStream(file))
}

async function keepTables({ options, sessions }: ApplicationRun, side: Side, directory: string): Promise<void> {
  const tables = [...sessions.tables.values()].filter(({ hasTarget }) => hasTarget || side === 'source')
  await using sql = await options.world.connect(side)
  for (const name of [...tables.map((table) => table.name), ...(side === 'source' ? [NOTES] : [])]) {
    const rows = await sql.query(`SELECT * FROM ${name} ORDER BY ${name === NOTES ? 'entry' : 'id'}`)
    const lines = rows.map((row) => JSON.stringify(row))
    await writeLines(join(directory, side, `${name}.jsonl`), lines)
  }
}

/** Saves the database server's log, which the test scripts write next to its data directory. */
async function keepServerLog({ options: { world } }: ApplicationRun, directory: string): Promise<void> {
  const sql = await world.connect('source')
  const [row] = await queryOnce(sql, `SELECT ${world.dialect.dataDirectory} AS folder`)
  const log = join(String(row?.['folder']), '..', 'log')
  if (!existsSync(log)) throw new Error(`The log of the database is not at ${log}. It may be in a container.`)
  copyFileSync(log, join(directory, 'database.log'))
}

async function keepConnectors({ connectors, options }: ApplicationRun, directory: string): Promise<void> {
  const state = {
    status: await connectors.describe('status'),
    offsets: await connectors.describe('offsets'),
    config: await connectors.describe('config'),
    transactions: await options.client.admin.transactions.list(),
  }
  const json = JSON.stringify(state, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value), 2)
  writeFileSync(join(directory, 'connectors.json'), `${json}\n`)
}
