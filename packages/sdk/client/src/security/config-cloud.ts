// Reads the settings of the cloud providers' Java libraries, so that existing properties files work. The Java class
// names are used only to select the provider.
import type { LoginModule } from '@millrace/security'
import { awsMskIam } from './aws-msk-iam.ts'
import { googleManagedKafka } from './google-managed-kafka.ts'
import type { ClientSettings } from './options.ts'
import type { SaslOptions } from './sasl.ts'

const JAAS = 'sasl.jaas.config'
const CLIENT_HANDLER = 'sasl.client.callback.handler.class'
const LOGIN_HANDLER = 'sasl.login.callback.handler.class'
const AWS_CLASSES = 'software.amazon.msk.auth.iam.'
const GOOGLE_HANDLER = 'com.google.cloud.hosted.kafka.auth.GcpLoginCallbackHandler'
const AWS_OPTIONS = [
  'awsRegion',
  'awsProfileName',
  'awsRoleArn',
  'awsRoleSessionName',
  'awsAccessKeyId',
  'awsSecretAccessKey',
  'awsSessionToken',
]
/** The AWS options that are safe to ignore, because they do not affect the client's identity. */
const IGNORED_OPTIONS = new Set(['awsDebugCreds', 'awsMaxRetries', 'awsMaxBackOffTimeMs', 'awsStsRegion'])

/** Returns the SASL options for the cloud provider that the settings select, or null if they select no provider. */
export function cloudMechanism(settings: ClientSettings, module: LoginModule | null): SaslOptions | null {
  const mechanism = settings.get('sasl.mechanism')?.toUpperCase()
  const isAws = (key: string): boolean => settings.get(key)?.startsWith(AWS_CLASSES) === true
  const usesIam =
    mechanism === 'AWS_MSK_IAM' || (mechanism === 'OAUTHBEARER' && [CLIENT_HANDLER, LOGIN_HANDLER].some(isAws))
  if (settings.get(CLIENT_HANDLER) !== null && !(usesIam && isAws(CLIENT_HANDLER)))
    throw settings.invalid(CLIENT_HANDLER, 'is not supported', 'Remove it if the connection is safe without it.')
  if (usesIam) return iamFrom(settings, module)
  if (mechanism !== 'OAUTHBEARER' || settings.get(LOGIN_HANDLER) !== GOOGLE_HANDLER) return null
  const { keyFile, principal } = moduleOptions(settings, module, ['keyFile', 'principal'])
  return googleManagedKafka({ keyFile, principal })
}

function iamFrom(settings: ClientSettings, module: LoginModule | null): SaslOptions {
  const options = moduleOptions(settings, module, AWS_OPTIONS)
  const {
    awsRegion: region,
    awsProfileName: profile,
    awsRoleArn: roleArn,
    awsRoleSessionName: roleSessionName,
  } = options
  const { awsAccessKeyId: accessKeyId, awsSecretAccessKey: secretAccessKey, awsSessionToken: sessionToken } = options
  const credentials = accessKeyId && secretAccessKey ? { accessKeyId, secretAccessKey, sessionToken } : undefined
  if (credentials === undefined && (accessKeyId ?? secretAccessKey ?? sessionToken) !== undefined)
    throw settings.invalid(JAAS, 'has an incomplete access key', 'Set both awsAccessKeyId and awsSecretAccessKey.')
  return awsMskIam({ region, profile, roleArn, roleSessionName, credentials })
}

/**
 * Reads a login module's options. Unknown options are rejected, because ignoring them might change the client's
 * identity.
 */
function moduleOptions(
  settings: ClientSettings,
  module: LoginModule | null,
  known: readonly string[],
): Readonly<Record<string, string>> {
  const options = Object.fromEntries(module?.options ?? [])
  const unknown = Object.keys(options).find((name) => !known.includes(name) && !IGNORED_OPTIONS.has(name))
  if (unknown === undefined) return options
  throw settings.invalid(JAAS, `has the unsupported option ${unknown}`, `Use only ${known.join(', ')}.`)
}
