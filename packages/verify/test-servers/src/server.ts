import { freePorts } from '@millrace/testing'
import { hasImages, startContainer } from './containers.ts'
import { hasScriptedServers, startScripted } from './scripts.ts'
import type { ServerName, TestServer } from './test-server.ts'

function chooseStart(): typeof startContainer | null {
  if (hasScriptedServers()) return startScripted
  return !process.env['TEST_SERVERS'] && hasImages() ? startContainer : null
}

const start = chooseStart()

/**
 * Whether `npm run setup -- servers` has installed the test servers or pulled their images. If false, tests that need a
 * server are skipped.
 */
export const HAS_SERVERS = start !== null

/** The message shown when `HAS_SERVERS` is false. It explains why tests are skipped and how to install the servers. */
export const WITHOUT_SERVERS =
  'PostgreSQL, MySQL, MariaDB, S3 and OpenSearch are not installed for tests, and no Docker engine has their images: run `npm run setup -- servers`.'

/**
 * Starts a server without data, and resolves when it serves clients. Throws if `HAS_SERVERS` is false. MySQL and
 * MariaDB take further command-line `options`, which must not contain spaces.
 */
export async function startServer(name: ServerName, options: readonly string[] = []): Promise<TestServer> {
  if (start === null) throw new Error(WITHOUT_SERVERS)
  // Reserve the port, so that no other test takes it while the server is down.
  const [port = 0] = await freePorts(1)
  return start(name, port, options)
}

/** Whether `npm run setup -- servers` has installed PgBouncer. It has no official image, so it needs Debian. */
export const HAS_PGBOUNCER = hasScriptedServers(['pgbouncer'])

/** Starts PgBouncer in transaction mode, in front of a PostgreSQL database on this machine. */
export async function startPgBouncer(databaseUrl: string): Promise<TestServer> {
  const url = new URL(databaseUrl)
  const [port = 0] = await freePorts(1)
  const login = [`user=${url.username}`, `password=${url.password}`]
  return startScripted('pgbouncer', port, [`port=${url.port}`, `dbname=${url.pathname.slice(1)}`, ...login])
}
