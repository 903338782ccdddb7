import { createClient } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import type { RunningService, ServiceContext } from '@millrace/server/services'
import { openConsole } from '../console/open-console.ts'

export interface DevConsoleSettings {
  readonly bootstrap: readonly string[]
  /** The URL of the schema registry, if there is one. */
  readonly registry: string | null
  /**
   * The console's port. It is part of the cookie name, so that the consoles of different clusters do not overwrite each
   * other's sessions.
   */
  readonly port: number
}

/**
 * Starts the console of a development cluster. Like that cluster's brokers, it allows changes without a login.
 * Cross-origin requests are always rejected.
 */
export function startDevConsole(
  { world, serve }: ServiceContext,
  { bootstrap, registry, port }: DevConsoleSettings,
): Promise<RunningService> {
  return openConsole({
    host: '',
    port,
    client: createClient({ bootstrap, clientId: 'console' }),
    connection: { bootstrap },
    name: 'This machine',
    authenticator: { kind: 'open', mayChange: true },
    schemas: registry === null ? null : schemaRegistry({ url: registry }),
    log: world.log,
    serve: (server) => serve(server, { limits: { connections: 600, answers: Infinity }, socket: { localPort: port } }),
  })
}
