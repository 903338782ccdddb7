import { noText } from './authentication.ts'
import { oauthbearer, type TokenOptions } from './oauthbearer.ts'
import { scram } from './scram.ts'

/** A user with a password. */
export interface PasswordOptions {
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512'
  readonly username: string
  /** A function is called for each login, so that a changed password needs no restart. */
  readonly password: string | (() => string | Promise<string>)
}

/** How the client logs in. PLAIN and OAUTHBEARER send their secret as it is, so use them only with `tls`. */
export type SaslOptions = PasswordOptions | TokenOptions

/** The messages of one login: yields those of the client and gets those of the broker. Throws if the broker's are wrong. */
export type SaslExchange = AsyncGenerator<Uint8Array, void, Uint8Array>

/** Logs in to any number of connections. Has the secrets in closures, so that an inspected client does not show them. */
export interface Login {
  readonly mechanism: string
  /** For messages, such as `as alice with PLAIN`. */
  readonly name: string
  begin(): SaslExchange
}

export function loginOf(options: SaslOptions): Login {
  const { mechanism } = options
  if (mechanism === 'OAUTHBEARER')
    return { mechanism, name: 'with a token (OAUTHBEARER)', begin: () => oauthbearer(options) }
  return { mechanism, name: `as ${options.username} with ${mechanism}`, begin: () => withPassword(options) }
}

async function* withPassword({ mechanism, username, password: given }: PasswordOptions): SaslExchange {
  const password = typeof given === 'function' ? await given() : given
  if (typeof password !== 'string') throw noText('password')
  if (mechanism === 'PLAIN') yield Buffer.from(`\0${username}\0${password}`)
  else yield* scram({ mechanism, username, password })
}
