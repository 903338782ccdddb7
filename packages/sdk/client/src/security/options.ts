import { argument, MillraceError } from '@millrace/base'
import { isData } from '../records/record.ts'
import type { PasswordOptions, TokenOptions, SaslMechanism } from './mechanism.ts'
import type { TlsOptions } from './tls.ts'

const { flag, objectOf, oneOf, optional, secret, text, recordOf } = argument

/** Read access to a client's settings. An empty value is treated as unset. */
export interface ClientSettings {
  get(key: string): string | null
  has(key: string): boolean
  /**
   * Builds an error that names the setting and its file, if any. `problem` goes into the message, so it must not
   * contain a secret.
   */
  invalid(key: string, problem: string, fix: string): MillraceError
}

/** Values with which applications disable TLS and SASL. */
export const NONE: ReadonlySet<unknown> = new Set([undefined, null, false, '', 'PLAINTEXT', 'plaintext'])

const FOREIGN =
  /^(ssl|tls|sasl|security|socketFactory|(use|enable)(ssl|tls|sasl)$|(user(name)?|password|ca|cert|pfx|mechanism|auth|credentials)$)/i
const MISSPELLED = /^(tsl|lts|tl|sals|sasi|sas|sassl|saasl|slas|sll)$/i

/**
 * Rejects the security options of other Kafka clients, such as `ssl`. Ignoring them would make this client connect in
 * plaintext.
 */
export function refusedSecurity(name: string, value: unknown): argument.Refusal | null {
  const isSecurity = FOREIGN.test(name) || MISSPELLED.test(name)
  if (!isSecurity || NONE.has(value)) return null
  return {
    why: 'the options for TLS and authentication are tls and sasl.',
    fix: "Set tls: true and sasl: { mechanism: 'SCRAM-SHA-512', username, password }, or read a properties file with clientConfig.",
  }
}

/** Rejects unknown options in `tls` or `sasl`, because ignoring one could weaken the connection or change its user. */
export function refuseUnknown(fix: string): { refusal: (name: string, value: unknown) => argument.Refusal | null } {
  return { refusal: (_name, value) => (value === null ? null : { why: 'it would be ignored.', fix }) }
}

/** Checks only a certificate's type. Its content can have many formats, so it is validated when it is used. */
const certificate: argument.Validator = {
  expected: 'the content of a PEM file, or a list of them',
  fits: (value) => isData(value) || Array.isArray(value),
  secret: true,
}
const version = oneOf('TLSv1.2', 'TLSv1.3')

const tlsOptions = objectOf<TlsOptions>(
  'an object',
  {
    ca: optional(certificate),
    cert: optional(certificate),
    key: optional(certificate),
    pfx: optional({ ...certificate, expected: 'the content of a PKCS12 keystore' }),
    passphrase: optional(secret),
    crl: optional(certificate),
    ciphers: optional(text),
    ecdhCurve: optional(text),
    sigalgs: optional(text),
    secureProtocol: optional(text),
    secureOptions: optional({ expected: 'a bit mask', fits: Number.isInteger }),
    minVersion: optional(version),
    maxVersion: optional(version),
    servername: optional(text),
    allowPartialTrustChain: optional(flag),
    checkName: optional(flag),
    rejectUnauthorized: optional(flag),
  },
  refuseUnknown(
    'Use ca, cert, key, pfx, passphrase, crl, ciphers, minVersion, maxVersion, servername, checkName or rejectUnauthorized.',
  ),
)

export const TLS_OPTION: argument.Validator = {
  expected: 'true, or an object such as { ca }',
  fits: (value) => NONE.has(value) || value === true || tlsOptions.fits(value),
  parts: (value, at) => {
    if (typeof value === 'object' && value !== null) tlsOptions.parts?.(value, at)
  },
  optional: true,
  secret: true,
}

const passwordFields = { expected: 'a non-empty string, or a function that returns one', secret: true }
const callback = (value: unknown): boolean => typeof value === 'function'

const passwordOptions = objectOf<PasswordOptions>(
  'an object',
  {
    mechanism: text,
    username: text,
    password: { ...passwordFields, fits: (value) => secret.fits(value) || callback(value) },
  },
  refuseUnknown('Use mechanism, username and password.'),
)

const tokenOptions = objectOf<TokenOptions>(
  'an object',
  {
    mechanism: text,
    token: { expected: 'a function that returns a token', fits: callback, secret: true },
    extensions: optional(recordOf(text, 'an object with string values')),
    userClaim: optional(text),
    authorizationId: optional({
      expected: 'a user name',
      fits: (value) => typeof value === 'string' && /^\P{Cc}+$/u.test(value),
    }),
  },
  refuseUnknown('Use token, a function that returns the token as a string.'),
)

export const CUSTOM_MECHANISM = objectOf<SaslMechanism>(
  'an object',
  { mechanism: text, exchange: { expected: 'an async generator function', fits: callback } },
  { open: true },
)

const customOptions = objectOf<{ readonly custom: unknown }>('an object', { custom: CUSTOM_MECHANISM }, { open: true })

const mechanism = objectOf<{ readonly mechanism: unknown }>(
  'an object with mechanism',
  { mechanism: oneOf('PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER') },
  { open: true },
)

export const SASL_OPTION: argument.Validator = {
  expected: "an object such as { mechanism: 'SCRAM-SHA-512', username, password }",
  fits: (value) => NONE.has(value) || mechanism.fits(value),
  parts: (value, at) => {
    if (NONE.has(value)) return
    if ('custom' in value) return customOptions.parts?.(value, at)
    mechanism.parts?.(value, at)
    const isToken = (value as TokenOptions).mechanism === 'OAUTHBEARER'
    ;(isToken ? tokenOptions : passwordOptions).parts?.(value, at)
  },
  optional: true,
  secret: true,
}
