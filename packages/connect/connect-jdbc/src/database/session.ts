import { pause } from '@millrace/connect'
import type { Address } from './connection-url.ts'
import { type Database, type Driver, type ErrorKind, RefusedError, SetupError } from './database.ts'
import { mysqlAndMariadb } from './mysql.ts'
import { postgres } from './postgres.ts'
import { sqlite } from './sqlite.ts'

const DRIVERS: Readonly<Record<Address['product'], Driver>> = { postgresql: postgres, mysql: mysqlAndMariadb, sqlite }

export interface RetryOptions {
  /**
   * The maximum number of retries while the database is unavailable. Conflicts with other transactions do not count.
   */
  readonly max: number
  readonly backoffMs: number
  readonly signal: AbortSignal
  /** Called before each backoff. */
  readonly failed: (error: Error, backoffMs: number) => void
}

const MAX_CONFLICT_BACKOFF_MS = 200

/** The connection of a task, which is opened on demand, and reopened after it was lost. */
export class Session {
  private readonly address: Address
  private readonly driver: Driver
  private database: Database | null = null

  constructor(address: Address) {
    this.address = address
    this.driver = DRIVERS[address.product]
  }

  async open(): Promise<Database> {
    this.database ??= await this.connect().catch((error: unknown) => {
      if (this.classifyError(error) !== 'refused') throw error
      // No record is to blame for a connection failure, so report it as a setup error.
      throw new SetupError((error as Error).message, { cause: error })
    })
    return this.database
  }

  /** Whether the session has a connection that answers a query. */
  async isConnected(): Promise<boolean> {
    return (await this.database?.now().catch(() => undefined)) !== undefined
  }

  private async connect(): Promise<Database> {
    const { address, driver } = this
    try {
      return await driver.open(address)
    } catch (error) {
      if (address.tls === null || !driver.isTlsUnsupported(error)) throw error
      if (address.tls.isOptional) return driver.open({ ...address, tls: null })
      throw new SetupError(
        `${(error as Error).message}. Enable TLS there, or accept plaintext with sslmode=prefer in connection.url.`,
        { cause: error },
      )
    }
  }

  classifyError(error: unknown): ErrorKind {
    if (error instanceof SetupError) return 'setup'
    return error instanceof RefusedError ? 'refused' : this.driver.classifyError(error)
  }

  /** Runs a step, and retries it if the database is unavailable or the step conflicts with another transaction. */
  async withRetries<T>(
    step: (database: Database) => Promise<T>,
    { max, backoffMs, signal, failed }: RetryOptions,
  ): Promise<T> {
    for (let losses = 0; ;)
      try {
        return await step(await this.open())
      } catch (error) {
        const errorKind = this.classifyError(error)
        if (errorKind === 'lost') void this.close()
        const isOver = errorKind === 'lost' && ++losses > max
        if (isOver || errorKind === 'refused' || errorKind === 'setup' || signal.aborted) throw error
        const ms = errorKind === 'lost' ? backoffMs : Math.random() * MAX_CONFLICT_BACKOFF_MS
        failed(error as Error, ms)
        await pause(ms, { signal })
        if (signal.aborted) throw error
      }
  }

  /** Closes the connection. The next use opens a new one. */
  async close(): Promise<void> {
    const { database } = this
    this.database = null
    // Ignore errors, because the connection may already be lost.
    await database?.close().catch(() => undefined)
  }
}
