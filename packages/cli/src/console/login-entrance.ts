import { MillraceError } from '@millrace/base'
import { createClient } from '@millrace/client'
import type { Entrance } from '@millrace/console'
import { ClusterAuthenticator } from '@millrace/http-auth'
import type { ConnectionSettings } from '../client-settings.ts'

const REFUSALS = {
  'needs login': 'Invalid user name or password.',
  busy: 'Too many concurrent login attempts. Try again in a second.',
} as const

/** Logs users in with their cluster credentials. Each user gets a separate client, so the cluster authorizes every action. */
export function loginEntrance({ sasl, ...connection }: ConnectionSettings): Entrance {
  if (!sasl || sasl.mechanism === 'OAUTHBEARER')
    throw new MillraceError('CONFIG_INVALID', '--login requires a cluster with password authentication.', {
      fix: 'Set the credentials of the console in --command-config: security.protocol=SASL_SSL, sasl.mechanism=PLAIN or SCRAM-SHA-512, and sasl.jaas.config.',
    })
  const { mechanism } = sasl
  const authenticator = new ClusterAuthenticator({
    connection: { ...connection, sasl, clientId: 'console-logins' },
    claim: 'sub',
  })
  return {
    kind: 'login',
    enter: async ({ user, password }) => {
      const login = await authenticator.checkLogin({ scheme: 'basic', user, password })
      if ('problem' in login) return { refusal: REFUSALS[login.problem] }
      const own = { mechanism, username: user, password }
      return { user, client: createClient({ ...connection, sasl: own, clientId: 'console' }) }
    },
  }
}
