import { MillraceError, nearestName, variableValue } from '@millrace/base'
import { type ClientConfig, clientConfig } from '@millrace/client'
import { readProperties } from './text-files.ts'

/**
 * The command-line options for connecting to a cluster. None takes a secret, because other users of the machine can see
 * a process's arguments.
 */
export interface ConnectionOptions {
  readonly bootstrap?: string
  /** The path of a Kafka client properties file. */
  readonly commandConfig?: string
}

/** How a command connects to the cluster. */
export type ConnectionSettings = ClientConfig & { readonly bootstrap: readonly string[] }

const DEFAULT_BOOTSTRAP = '127.0.0.1:9092'
/** The setting for the bootstrap addresses, and its librdkafka alias. */
const ADDRESSES = ['bootstrap.servers', 'metadata.broker.list']
/** Matches environment variables that hold client settings: `MILLRACE_CLIENT_SASL_MECHANISM` sets `sasl.mechanism`. */
const VARIABLE = /^MILLRACE_CLIENT_([A-Z_]+)$/

/** Reads the connection settings. Precedence: options, then environment variables, then the file. */
export async function connectionSettings({ bootstrap, commandConfig }: ConnectionOptions): Promise<ConnectionSettings> {
  const settings = givenSettings(commandConfig)
  const config = await clientConfig(settings).catch((error: MillraceError) => {
    if (commandConfig === undefined) throw error
    throw new MillraceError('CONFIG_INVALID', `${commandConfig}: ${error.message}`, { fix: error.fix ?? '' })
  })
  const addresses = bootstrap?.split(',').filter((address) => address.trim() !== '')
  if (addresses === undefined && config.bootstrap === undefined) checkOtherNames(Object.keys(settings), commandConfig)
  return { ...config, bootstrap: addresses ?? config.bootstrap ?? [DEFAULT_BOOTSTRAP] }
}

/** The settings in the file, overridden by the environment. */
export function givenSettings(commandConfig: string | undefined): Readonly<Record<string, string>> {
  const file = commandConfig === undefined ? [] : readProperties(commandConfig, '--command-config')
  return { ...Object.fromEntries(file.map(({ key, value }) => [key, value])), ...variables(process.env) }
}

/**
 * Throws if a key looks like a misspelled `bootstrap.servers`, or if the file looks like JSON. Without this check, the
 * command would silently fall back to the local cluster.
 */
function checkOtherNames(keys: readonly string[], commandConfig = 'the environment'): void {
  const isOther = (key: string): boolean => key !== 'bootstrap.servers' && nearestName(key, ADDRESSES) !== null
  const other = keys.find((key) => key.startsWith('{') || isOther(key))
  if (other === undefined) return
  throw new MillraceError('CONFIG_INVALID', `${commandConfig}: ${other} is not a setting of a properties file`, {
    fix: 'Set bootstrap.servers=host:port, or specify the brokers with --bootstrap.',
  })
}

function variables(environment: NodeJS.ProcessEnv): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(environment).flatMap(([name, value = '']) => {
      const key = VARIABLE.exec(name)?.[1]?.toLowerCase().replaceAll('_', '.')
      return key === undefined ? [] : [[key, variableValue(value)]]
    }),
  )
}
