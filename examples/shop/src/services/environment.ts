// What every service is started with: `node SERVICE.ts SERVICE.properties`, and a few environment variables.
import { readFileSync } from 'node:fs'
import { connectionOptions, createClient, type PasswordOptions } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'

const file = process.argv[2]
if (file === undefined) throw new Error('Pass the properties file of the service as the first argument.')

/** The addresses of the cluster, its CA, and the user of this service. */
const connection = await connectionOptions(file)
const { username, password } = connection.sasl as PasswordOptions
const url = (/^schema.registry.url=(.*)$/m.exec(readFileSync(file, 'utf8'))?.[1] ?? '').split(',')

export const client = createClient(connection)
export const registry = schemaRegistry({
  url,
  tls: connection.tls as never,
  auth: { username, password: String(password) },
})

export function variable(name: string): string {
  const value = process.env[name]
  if (value === undefined) throw new Error(`Set the environment variable ${name}.`)
  return value
}
