import { credentialsInUrl, MillraceError } from '@millrace/base'
import { type ConnectionOptions, createClient } from '@millrace/client'
import type { ConsoleAuth, UserRegistry } from '@millrace/console'
import { ClusterAuthenticator } from '@millrace/http-auth'
import { type RegistryConnection, RegistryError, schemaRegistry } from '@millrace/registry'

const PROBE = { retries: 0, requestTimeoutMs: 3_000 }

const REFUSALS = {
  'needs login': 'Invalid user name or password.',
  busy: 'Too many concurrent login attempts. Try again in a second.',
} as const

/**
 * Logs users in with their cluster credentials. Each user gets separate clients, so the cluster and the registry
 * authorize every action.
 */
export function loginAuth(
  { sasl, ...connection }: ConnectionOptions,
  registry: RegistryConnection | null,
): ConsoleAuth {
  if (!sasl || !('password' in sasl))
    throw new MillraceError(
      'CONFIG_INVALID',
      'Logging in to the console requires a cluster with password authentication.',
      {
        fix: 'Set the credentials of the console in --command-config: security.protocol=SASL_SSL, sasl.mechanism=PLAIN or SCRAM-SHA-512, and sasl.jaas.config. To let everyone who reaches the console see what it sees, pass --no-login.',
      },
    )
  const { mechanism } = sasl
  const authenticator = new ClusterAuthenticator({
    connection: { ...connection, sasl, clientId: 'console-logins' },
  })
  const shared = registry !== null && hasClusterUsers(registry, sasl.username) ? withoutCredentials(registry) : null
  return {
    kind: 'login',
    logIn: async ({ user, password }) => {
      const credentials = { scheme: 'basic', user, password } as const
      const login = await authenticator.checkLogin(credentials)
      if ('problem' in login) return { refusal: REFUSALS[login.problem] }
      const own = { mechanism, username: user, password }
      const schemas = shared === null ? null : await registryAs(shared, { username: user, password })
      const client = createClient({ ...connection, sasl: own, clientId: 'console' })
      return { user, schemas, client, isRevoked: () => authenticator.isRevoked(credentials) }
    },
  }
}

/**
 * Whether the registry has the same user accounts as the cluster. If not, we must not send it users' cluster passwords.
 * We assume separate accounts only if the console's registry login differs from its cluster login.
 */
function hasClusterUsers({ url, auth }: RegistryConnection, consoleUser: string): boolean {
  if (auth !== undefined) return 'username' in auth && auth.username === consoleUser
  return [url].flat().every((address) => credentialsInUrl(new URL(address))?.startsWith(`${consoleUser}:`) ?? true)
}

function withoutCredentials({ url, tls }: RegistryConnection): RegistryConnection {
  const urls = [url].flat().map((address) => Object.assign(new URL(address), { username: '', password: '' }).href)
  return { url: urls, ...(tls !== undefined && { tls }) }
}

/**
 * Probes the registry without credentials, and returns null if it allows anonymous access. Otherwise returns a client
 * that logs in as the user.
 *
 * `authorizesUser` is true only if the probe got a 401. Other failures do not prove that the registry enforces access
 * control.
 */
async function registryAs(
  registry: RegistryConnection,
  auth: { readonly username: string; readonly password: string },
): Promise<UserRegistry | null> {
  try {
    await schemaRegistry({ ...registry, ...PROBE }).admin.compatibility()
    return null
  } catch (error) {
    const authorizesUser = error instanceof RegistryError && error.status === 401
    return { registry: schemaRegistry({ ...registry, auth }), authorizesUser }
  }
}
