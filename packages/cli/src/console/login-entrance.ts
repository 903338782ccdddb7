import { MillraceError } from '@millrace/base'
import { createClient } from '@millrace/client'
import type { Entrance } from '@millrace/console'
import { ClusterAuthenticator } from '@millrace/http-auth'
import type { ConnectionSettings } from '../client-settings.ts'

const REFUSALS = {
  'needs login': 'The cluster does not accept this name with this password.',
  busy: 'Too many people log in at the same time. Try again in a second.',
} as const

/** Lets people log in with their users of the cluster. What they do is done by clients of their own, so the cluster decides about it. */
export function loginEntrance({ sasl, ...connection }: ConnectionSettings): Entrance {
  if (!sasl || sasl.mechanism === 'OAUTHBEARER')
    throw new MillraceError('CONFIG_INVALID', '--login needs a cluster at which users log in with passwords.', {
      fix: 'Give the login of the console itself with --command-config: security.protocol=SASL_SSL, sasl.mechanism=PLAIN or SCRAM-SHA-512, and sasl.jaas.config.',
    })
  const { mechanism } = sasl
  const logins = new ClusterAuthenticator({
    connection: { ...connection, sasl, clientId: 'console-logins' },
    claim: 'sub',
  })
  return {
    kind: 'login',
    enter: async ({ user, password }) => {
      const login = await logins.checkLogin({ scheme: 'basic', user, password })
      if ('problem' in login) return { refusal: REFUSALS[login.problem] }
      const own = { mechanism, username: user, password }
      return { user, client: createClient({ ...connection, sasl: own, clientId: 'console' }) }
    },
  }
}
