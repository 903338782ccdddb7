import { type RegistryAccess, RegistryRefusal } from '@millrace/registry-server'
import { ANONYMOUS, type Authorizer } from '@millrace/security'
import type { HttpLogins, RefusedEntry } from '../http/access.ts'

const REFUSALS: Readonly<Record<RefusedEntry, readonly [status: number, message: string]>> = {
  'needs certificate': [403, 'The schema registry needs a client certificate, as the Kafka listener does.'],
  'needs login': [
    401,
    'Log in with a user of the Kafka listener: HTTP Basic with its password, or a bearer token. Clients have the setting basic.auth.user.info for it.',
  ],
  'too many logins': [429, 'Too many logins of this address were refused. Try again in a second.'],
}

/** Lets the users of a node's Kafka listener use its schema registry. Without an authorizer they may do everything. `entered` gets the name of who has logged in. */
export function registryAccess(
  logins: HttpLogins,
  authorizer: Authorizer | null,
  entered: (user: string) => void,
): RegistryAccess {
  return {
    enter: async (source) => {
      const caller = await logins.callerOf(source)
      if (typeof caller === 'string') {
        const [status, message] = REFUSALS[caller]
        throw new RegistryRefusal(status, status, message)
      }
      if (caller.principal !== ANONYMOUS) entered(caller.principal.name)
      return {
        name: caller.principal.name,
        may: (operation, type, name) => authorizer?.isAllowed(caller, operation, type, name) ?? true,
      }
    },
  }
}
