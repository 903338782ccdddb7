import { type Admin, type ConnectionOptions, createClient, KafkaError } from '@millrace/client'
import type { RegistryAdmin } from '@millrace/registry'
import { callWorker } from '../connect-rest.ts'
import { StreamsApplications } from '../streams-applications.ts'
import type { ApplyOptions, ConnectRequest } from './types.ts'

/** The cluster and its services. */
export interface Target {
  readonly admin: Admin
  readonly applications: StreamsApplications
  readonly options: ApplyOptions
  /** The principal of this client; null if the brokers derive it from a certificate or a token. */
  readonly principal: string | null
  /** Rejects with `Unavailable` if there is no registry. */
  registry(): Promise<RegistryAdmin>
  /** Calls the Connect REST API. Rejects with `Unavailable` if there is no worker. */
  readonly connect: ConnectRequest
}

/** Thrown if the target does not offer a kind of resource. The message is phrased to follow "because". */
export class Unavailable extends Error {}

/** Returns the reason if `error` means that the target does not offer a kind of resource. Rethrows any other error. */
export function unavailableReason(error: unknown): string {
  if (error instanceof Unavailable) return error.message
  if (hasCode(error, 'SECURITY_DISABLED')) return 'the cluster has no authorizer'
  if (hasCode(error, 'UNSUPPORTED_VERSION')) return 'the cluster does not support them'
  throw error
}

export function hasCode(error: unknown, ...names: readonly string[]): boolean {
  return error instanceof KafkaError
    ? names.includes(error.codeName)
    : error instanceof Error && hasCode(error.cause, ...names)
}

export async function withTarget<T>(options: ApplyOptions, use: (target: Target) => Promise<T>): Promise<T> {
  const { connection, connect } = options
  await using client = createClient({ clientId: 'millrace-apply', ...connection })
  let registry: Promise<RegistryAdmin> | undefined
  return await use({
    admin: client.admin,
    applications: new StreamsApplications(client),
    options,
    principal: findPrincipal(connection),
    registry: () => (registry ??= openRegistry(options)),
    connect: typeof connect === 'function' ? connect : connectAt(connect),
  })
}

function findPrincipal({ sasl, tls }: ConnectionOptions): string | null {
  if (sasl) return 'username' in sasl ? `User:${sasl.username}` : null
  return tls ? null : 'User:ANONYMOUS'
}

async function openRegistry({ registry, connection }: ApplyOptions): Promise<RegistryAdmin> {
  if (!registry) throw new Unavailable('no schema registry was given (--registry)')
  const { schemaRegistry } = await import('@millrace/registry')
  return schemaRegistry(typeof registry === 'string' ? { url: registry, connection } : registry).admin
}

function connectAt(address: string | undefined): ConnectRequest {
  return async (request) => {
    if (address === undefined) throw new Unavailable('no Connect worker was given (--connect)')
    return callWorker({ url: new URL(address) }, request)
  }
}
