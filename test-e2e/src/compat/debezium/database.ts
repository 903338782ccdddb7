import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { startServer, type TestServer } from '@millrace/test-servers'
import { connect, type DatabaseName } from '../../harness/databases/connection.ts'

/**
 * The SQL statements of a test script, in three groups: statements to run before the connector starts, statements to
 * run while it streams, and statements that trigger an incremental snapshot.
 */
export interface Script {
  readonly before: readonly string[]
  /** The statements to run while streaming, in steps. The connectors catch up after each step. */
  readonly stream: readonly (readonly string[])[]
  readonly signals: readonly string[]
}

export interface Database extends AsyncDisposable {
  readonly name: DatabaseName
  readonly settings: TestServer['settings']
  /** Runs statements one after the other on one connection. */
  run(statements: readonly string[]): Promise<void>
}

export async function startDatabase(name: DatabaseName): Promise<Database> {
  const server = await startServer(name)
  return {
    name,
    settings: server.settings,
    async run(statements) {
      const sql = await connect(name, server)
      try {
        for (const statement of statements) await named(statement, sql.query(statement))
      } finally {
        await sql.close()
      }
    },
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}

export function readScript(file: string): Script {
  const text = readFileSync(join(import.meta.dirname, file), 'utf8')
  const [before = '', stream = '', signals = ''] = text.split(/^-- (?:stream|signals)$/m)
  return {
    before: splitStatements(before),
    stream: stream.split(/^-- step$/m).map(splitStatements),
    signals: splitStatements(signals),
  }
}

/** Splits a script into statements at each semicolon that ends a line. */
function splitStatements(text: string): readonly string[] {
  return text
    .replaceAll(/^--.*\n/gm, '')
    .split(/;$/m)
    .map((statement) => statement.trim())
    .filter((statement) => statement !== '')
}

async function named(statement: string, result: Promise<unknown>): Promise<void> {
  await result.catch((error: unknown) => {
    throw new Error(`${(error as Error).message} in: ${statement.slice(0, 300)}`, { cause: error })
  })
}
