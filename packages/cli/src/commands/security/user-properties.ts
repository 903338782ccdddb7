import { chmod, writeFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { ErrorCode, MillraceError, namedCommand } from '@millrace/base'
import { createClient, KafkaError, type ScramMechanism } from '@millrace/client'
import { type ConnectionSettings, connectionSettings, givenSettings } from '../../client-settings.ts'
import type { ClusterOptions } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { displayName, note, printJson, watchReader, writeOut } from '../../output.ts'
import { existingPassword } from '../../password.ts'
import { jaas, propertyLines } from '../../security/properties.ts'

interface PropertiesOptions extends ClusterOptions {
  readonly passwordFile?: string
  readonly mechanism?: ScramMechanism
  readonly output?: string
}

/** The settings that are safe to copy to another user's file. Any other setting could hold the caller's credentials. */
const CLUSTER_SETTINGS = ['ssl.enabled.protocols', 'ssl.cipher.suites', 'ssl.endpoint.identification.algorithm']

/** Writes the client properties of a SCRAM user, after checking that the cluster accepts them. */
export async function writeUserProperties(user: string, options: PropertiesOptions): Promise<void> {
  watchReader({ outlivesReader: false })
  const { output, commandConfig, mechanism = 'SCRAM-SHA-512' } = options
  if (output !== undefined && commandConfig !== undefined && resolve(output) === resolve(commandConfig))
    throw new UsageError(`--output would replace ${output}, which has your own login.`, 'Name another file.')
  const connection = await connectionSettings(options)
  if (connection.sasl === undefined)
    throw new UsageError(
      'This command copies the addresses and the CA from your own client properties, which do not use SASL.',
      'Name a file for a listener with SASL, as in --command-config secure/admin.properties.',
    )
  const password = await existingPassword(user, options.passwordFile)
  await checkLogin(user, { ...connection, sasl: { mechanism, username: user, password } })
  const given = givenSettings(commandConfig)
  const login = { 'sasl.mechanism': mechanism, 'sasl.jaas.config': jaas({ name: user, password }) }
  const settings = { ...clusterSettings(connection, given), ...login }
  if (Object.keys(given).some((key) => key.startsWith('ssl.keystore.')))
    note("Your client certificate was not copied. If the listener requires one, add the user's ssl.keystore settings.")
  if (output === undefined) return options.json === true ? printJson(settings) : writeOut(propertyLines(settings))
  await writeFile(output, '', { mode: 0o600 })
  // The `mode` option above has no effect if the file already existed.
  await chmod(output, 0o600)
  await writeFile(output, propertyLines(settings))
  if (options.json === true) printJson({ user, file: output })
  else note(`Wrote ${output}. It contains the password of ${displayName(user)}.`)
}

/**
 * Returns the cluster's connection settings. The CA certificate is inlined, so that the file works on another machine
 * and needs no truststore password.
 */
function clusterSettings(
  { bootstrap, tls }: ConnectionSettings,
  given: Readonly<Record<string, string>>,
): Record<string, string> {
  const trusted = typeof tls === 'object' ? [tls?.ca ?? []].flat().map(String).join('\n') : ''
  const certificates = trusted.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g)?.join('\n')
  // Strip any USER:PASSWORD@ from the URLs.
  const registry = given['schema.registry.url']?.replaceAll(/(?<=^|,)(\s*\w+:\/\/)?(?:(?!:\/\/).)*@/g, '$1')
  return {
    'bootstrap.servers': bootstrap.join(','),
    ...(registry !== undefined && { 'schema.registry.url': registry }),
    'security.protocol': tls ? 'SASL_SSL' : 'SASL_PLAINTEXT',
    ...(certificates !== undefined && { 'ssl.truststore.type': 'PEM', 'ssl.truststore.certificates': certificates }),
    ...Object.fromEntries(Object.entries(given).filter(([key]) => CLUSTER_SETTINGS.includes(key))),
  }
}

async function checkLogin(user: string, connection: ConnectionSettings): Promise<void> {
  await using client = createClient({ clientId: 'millrace-cli', retryTimeoutMs: 5_000, ...connection })
  await client.admin.describeCluster().catch((cause: Error) => {
    if (!(cause instanceof KafkaError) || cause.code !== ErrorCode.SASL_AUTHENTICATION_FAILED) throw cause
    throw new MillraceError('REQUEST_REFUSED', `The cluster rejects the login of ${user}: ${cause.message}`, {
      cause,
      fix: `Check the password and --mechanism, or set the password with: ${namedCommand('user add', user)}`,
    })
  })
}
