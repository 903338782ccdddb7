import { MillraceError } from '@millrace/base'
import { check } from '../options.ts'
import type { TokenOptions, SaslMechanism } from './mechanism.ts'
import { CUSTOM_MECHANISM } from './options.ts'

/**
 * A value for the option `sasl` that authenticates with `custom`. Applications that read the option expect a password or a token, so it has the form
 * of a token whose function throws.
 */
export interface CustomSasl extends TokenOptions {
  readonly custom: SaslMechanism
}

/** Wraps a SASL mechanism of your own for the option `sasl`. Throws `MillraceError` CONFIG_INVALID if it is incomplete. */
export function customSasl(custom: SaslMechanism): CustomSasl {
  check('customSasl', CUSTOM_MECHANISM, custom)
  return { mechanism: 'OAUTHBEARER', token: refuseToken, custom }
}

function refuseToken(): never {
  const problem = 'the credentials of a cloud provider or a custom SASL mechanism are sent only to brokers'
  throw new MillraceError('CONFIG_INVALID', problem, { fix: 'Use separate credentials for other servers.' })
}
