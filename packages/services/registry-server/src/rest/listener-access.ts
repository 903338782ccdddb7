import { ANONYMOUS, type Authorizer, type Caller } from '@millrace/security'
import { RestError } from '../subjects/rest-error.ts'
import { type RegistryAccess, registryUser, type RequestSource } from './access.ts'

type AuthenticationProblem = 'needs certificate' | 'needs https' | 'needs login' | 'too many failures'

/** Authenticates HTTP requests as a Kafka listener of a node does. */
export interface ListenerAuthenticator {
  authenticate(source: RequestSource): Promise<Caller | AuthenticationProblem>
}

const REFUSALS: Readonly<Record<AuthenticationProblem, readonly [status: number, message: string]>> = {
  'needs certificate': [403, 'The schema registry needs a client certificate, as the Kafka listener does.'],
  'needs https': [
    403,
    'The schema registry accepts no passwords or tokens from other machines without TLS. On the node, use SASL_SSL in the first secured listener. Behind a proxy that terminates HTTPS, set console.allow.http=true.',
  ],
  'needs login': [
    401,
    'Authenticate as a user of the Kafka listener: HTTP Basic with its password, or a bearer token. Clients have the setting basic.auth.user.info for it.',
  ],
  'too many failures': [429, 'Too many failed authentication attempts from this address. Try again in a second.'],
}

/**
 * Authenticates registry users with the same credentials as the node's Kafka listener. Without an authorizer, every
 * authenticated user has full access. `entered` is called with the user's name after each authentication.
 */
export function listenerAccess(
  httpAuthenticator: ListenerAuthenticator,
  authorizer: Authorizer | null,
  entered?: (user: string) => void,
): RegistryAccess {
  return {
    authenticate: async (source) => {
      const caller = await httpAuthenticator.authenticate(source)
      if (typeof caller === 'string') {
        const [status, message] = REFUSALS[caller]
        throw new RestError(status, status, message)
      }
      if (caller.principal !== ANONYMOUS) entered?.(caller.principal.name)
      return registryUser(caller, authorizer)
    },
  }
}
