// The setup that all services share. Each is started as `node SERVICE.ts SERVICE.properties`, with a few environment
// variables.
import { connectionOptions, createClient } from '@millrace/client'
import { registryOptions, schemaRegistry } from '@millrace/registry'
import * as openTelemetry from '@opentelemetry/api'

/** The properties file with the cluster and registry addresses, their CA, and this service's login. */
const file = process.argv[2]
if (file === undefined) throw new Error('Pass the properties file of the service as the first argument.')

/** The client records spans and metrics if the process has started an OpenTelemetry SDK. */
export const client = createClient({ ...(await connectionOptions(file)), openTelemetry })
export const registry = schemaRegistry(await registryOptions(file))

export function variable(name: string): string {
  const value = process.env[name]
  if (value === undefined) throw new Error(`Set the environment variable ${name}.`)
  return value
}
