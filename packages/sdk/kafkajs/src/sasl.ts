import { customSasl, type SaslExchange, type SaslOptions } from '@millrace/client'
import { KafkaJSSASLAuthenticationError } from './errors.ts'
import type { Logger } from './logger.ts'

export interface OauthbearerProviderResponse {
  /** The OAuth bearer token. */
  value: string
  /** SASL extensions (KIP-342). */
  extensions?: object | undefined
}

type Password = { username: string; password: string }

/** The credentials of each built-in mechanism. */
export type SASLMechanismOptionsMap = Record<'scram-sha-256' | 'scram-sha-512', Password> & {
  plain: Password & {
    /** The identity to act as. Default: that of `username`. */
    authorizationIdentity?: string
  }
  oauthbearer: { oauthBearerProvider: () => Promise<OauthbearerProviderResponse> }
  aws: Record<'authorizationIdentity' | 'accessKeyId' | 'secretAccessKey', string> & {
    /** The token that belongs to temporary credentials. */
    sessionToken?: string
  }
}
export type SASLMechanism = keyof SASLMechanismOptionsMap
export type SASLOptions = {
  [Name in SASLMechanism]: {
    /** The name of the SASL mechanism, which decides what credentials are needed. */
    mechanism: Name
  } & SASLMechanismOptionsMap[Name]
}[SASLMechanism]
export type SASLMechanismOptions<Name> = Extract<
  SASLOptions,
  {
    /** The name of the SASL mechanism, which decides what credentials are needed. */
    mechanism: Name
  }
>

/** A message to the broker. It begins with its length as an int32. */
export type SaslAuthenticationRequest = {
  /** Returns the bytes of the message for the broker. */
  encode: () => Promise<Buffer> | Buffer
}
/** Decodes a SASL message from the broker. The message begins with its length as an int32. */
export type SaslAuthenticationResponse<T> = {
  /** Extracts the payload from the bytes of the broker's reply. */
  decode: (bytes: Buffer) => Promise<Buffer> | Buffer
  /** Turns the result of `decode` into the result of `saslAuthenticate`. */
  parse: (decoded: Buffer) => T
}
export type SaslAuthenticateArgs<T> = {
  request: SaslAuthenticationRequest
  /** Decodes and parses the broker's reply. Leave it out if the reply is not needed. */
  response?: SaslAuthenticationResponse<T>
}

export type AuthenticationProviderArgs = {
  /** Performs one round trip. */
  saslAuthenticate: <T>(round: SaslAuthenticateArgs<T>) => Promise<T | void>
  logger: Logger
  host: string
  port: number
}
export type Authenticator = {
  /** Performs the whole exchange with `saslAuthenticate`, and rejects if it fails. */
  authenticate: () => Promise<void>
}

/** A custom SASL mechanism. */
export type Mechanism = {
  mechanism: string
  /** Creates the authenticator for a connection to a broker. */
  authenticationProvider: (broker: AuthenticationProviderArgs) => Authenticator
}

const LENGTH_BYTES = 4

/** Translates the option `sasl`. Throws if the mechanism is unknown or a credential is missing. */
export function saslOptions(given: SASLOptions | Mechanism, rootLogger: Logger): SaslOptions {
  requireFields(given, 'mechanism')
  const mechanism = given.mechanism.toUpperCase()
  if ('authenticationProvider' in given && typeof given.authenticationProvider === 'function') {
    const logger = rootLogger.namespace(`SaslAuthenticator-${mechanism}`)
    return customSasl({ mechanism, exchange: (broker) => providerExchange(given, { ...broker, logger }) })
  }
  if (mechanism === 'OAUTHBEARER') {
    const sasl = requireFields(given as SASLMechanismOptions<'oauthbearer'>, 'oauthBearerProvider')
    return customSasl({ mechanism, exchange: () => tokenExchange(sasl) })
  }
  if (mechanism === 'AWS') {
    const sasl = requireFields(
      given as SASLMechanismOptions<'aws'>,
      'authorizationIdentity',
      'accessKeyId',
      'secretAccessKey',
    )
    return singleMessage(mechanism, () => [
      sasl.authorizationIdentity,
      sasl.accessKeyId,
      sasl.secretAccessKey,
      sasl.sessionToken,
    ])
  }
  if (mechanism !== 'PLAIN' && mechanism !== 'SCRAM-SHA-256' && mechanism !== 'SCRAM-SHA-512')
    throw new KafkaJSSASLAuthenticationError(
      `sasl.mechanism ${given.mechanism} is not built in, so it requires sasl.authenticationProvider`,
    )
  // The credentials are reread for each authentication, because applications rotate them by mutating this object.
  const sasl = requireFields(given as SASLMechanismOptions<'plain'>, 'username', 'password')
  if (mechanism === 'PLAIN' && sasl.authorizationIdentity)
    return singleMessage(mechanism, () => [sasl.authorizationIdentity, sasl.username, sasl.password])
  return {
    mechanism,
    get username() {
      return sasl.username
    },
    password: () => sasl.password,
  }
}

function requireFields<T>(sasl: T, ...names: (keyof T & string)[]): T {
  const missing = names.find((name) => sasl[name] === undefined || sasl[name] === null)
  if (missing !== undefined) throw new KafkaJSSASLAuthenticationError(`The option sasl.${missing} is missing`)
  return sasl
}

function singleMessage(mechanism: string, fields: () => readonly (string | undefined)[]): SaslOptions {
  return customSasl({
    mechanism,
    async *exchange() {
      yield Buffer.from(fields().join('\0'))
    },
  })
}

/**
 * Runs a SASL/OAUTHBEARER exchange (RFC 7628). The native client's implementation is not used, because KafkaJS token
 * providers can return different SASL extensions with each token.
 */
async function* tokenExchange(
  sasl: SASLMechanismOptions<'oauthbearer'> & { authorizationIdentity?: string },
): SaslExchange {
  const token = await sasl.oauthBearerProvider()
  if (!token?.value) throw new KafkaJSSASLAuthenticationError('sasl.oauthBearerProvider did not return { value }')
  const identity = sasl.authorizationIdentity ? `a=${sasl.authorizationIdentity}` : ''
  const pairs = Object.entries({ auth: `Bearer ${token.value}`, ...token.extensions }).map((pair) => pair.join('='))
  const rejection = yield Buffer.from([`n,${identity},`, ...pairs, '', ''].join('\u0001'))
  if (rejection.length > 0) throw new Error(`the broker rejected the token: ${Buffer.from(rejection).toString()}`)
}

interface Round {
  readonly message: Uint8Array
  readonly respond: (challenge: Uint8Array) => void
}

/**
 * Wraps a KafkaJS authentication provider in the generator that the native client expects. Each time the provider calls
 * `saslAuthenticate`, the generator yields one message.
 */
async function* providerExchange(
  sasl: Mechanism,
  broker: Omit<AuthenticationProviderArgs, 'saslAuthenticate'>,
): SaslExchange {
  let next = Promise.withResolvers<Round>()
  const saslAuthenticate = async <T>({ request, response }: SaslAuthenticateArgs<T>): Promise<T | void> => {
    const message = (await request.encode()).subarray(LENGTH_BYTES)
    const challenge = await new Promise<Uint8Array>((respond) => next.resolve({ message, respond }))
    const framed = Buffer.concat([Buffer.alloc(LENGTH_BYTES), challenge])
    framed.writeInt32BE(challenge.length)
    return response?.parse(await response.decode(framed))
  }
  const finished = Promise.resolve(sasl.authenticationProvider({ ...broker, saslAuthenticate }).authenticate()).then(
    () => null,
  )
  for (;;) {
    const round = await Promise.race([next.promise, finished])
    if (round === null) return
    next = Promise.withResolvers()
    round.respond(yield round.message)
  }
}
