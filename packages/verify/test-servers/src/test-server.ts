import { join } from 'node:path'

export const SERVER_NAMES = ['postgres', 'mysql', 'mariadb', 's3', 'opensearch'] as const

export type ServerName = (typeof SERVER_NAMES)[number]

/** The directory of the server scripts. It also holds the server options that scripts and containers share. */
export const SERVERS_DIRECTORY = join(import.meta.dirname, '..', 'servers')

/** A real database or service on a free port of this machine, with an empty data directory. */
export interface TestServer {
  /** The connection settings, such as `URL`, or `HOST`, `PORT`, `USER`, `PASSWORD` and `DATABASE`. */
  readonly settings: Readonly<Record<string, string>>
  /** Kills the server with SIGKILL. */
  kill(): Promise<void>
  /** Restarts the server with the same data and port. */
  start(): Promise<void>
  /** Stops the server and deletes its data. */
  [Symbol.asyncDispose](): Promise<void>
}
