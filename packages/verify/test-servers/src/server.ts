import { freePorts } from '@millrace/testing'
import { hasImages, startContainer } from './containers.ts'
import { hasScriptedServers, startScripted } from './scripts.ts'
import type { ServerName, TestServer } from './test-server.ts'

function chooseStart(): typeof startScripted | null {
  if (hasScriptedServers()) return startScripted
  return !process.env['TEST_SERVERS'] && hasImages() ? startContainer : null
}

const start = chooseStart()

/**
 * False until `npm run setup -- servers` has installed the servers or pulled their images. Tests that need servers are
 * skipped then.
 */
export const HAS_SERVERS = start !== null

/** Why tests are skipped where `HAS_SERVERS` is false, and what to do about it. */
export const WITHOUT_SERVERS =
  'PostgreSQL, MySQL, MariaDB, S3 and OpenSearch are not installed for tests, and no Docker engine has their images: run `npm run setup -- servers`.'

/** Starts a server without data, and resolves when it serves clients. Throws if `HAS_SERVERS` is false. */
export async function startServer(name: ServerName): Promise<TestServer> {
  if (start === null) throw new Error(WITHOUT_SERVERS)
  // Reserve the port, so that no other test takes it while the server is down.
  const [port = 0] = await freePorts(1)
  return start(name, port)
}
