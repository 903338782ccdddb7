// What every service is started with: `node SERVICE.ts SERVICE.properties`, and a few environment variables.
import { connectionOptions, createClient } from '@millrace/client'
import { registryOptions, schemaRegistry } from '@millrace/registry'
import * as openTelemetry from '@opentelemetry/api'

/** It has the addresses of the cluster and the registry, their CA, and the login of this service. */
const file = process.argv[2]
if (file === undefined) throw new Error('Pass the properties file of the service as the first argument.')

/** It records spans and metrics if the process has started an OpenTelemetry SDK. */
export const client = createClient({ ...(await connectionOptions(file)), openTelemetry })
export const registry = schemaRegistry(await registryOptions(file))

export function variable(name: string): string {
  const value = process.env[name]
  if (value === undefined) throw new Error(`Set the environment variable ${name}.`)
  return value
}
