// Clients and their properties files.
import { readFileSync } from 'node:fs'
import { type Client, connectionOptions, createClient } from '@millrace/client'

const LOGIN_SETTINGS = /^(sasl\.(jaas\.config|mechanism)|schema\.registry\.url)\s*=(.*\\\r?\n)*.*$/gm

export async function withClient<Result>(config: string, use: (client: Client) => Promise<Result>): Promise<Result> {
  const client = createClient(await connectionOptions(config))
  try {
    return await use(client)
  } finally {
    await client.close()
  }
}

export interface Login {
  readonly user: string
  readonly password: string
}

/**
 * Returns the text of a client properties file. It copies the broker addresses and CA from the administrator's file,
 * and uses the given login.
 */
export function clientProperties(adminConfig: string, registryUrl: string, { user, password }: Login): string {
  const cluster = readFileSync(adminConfig, 'utf8').replaceAll(LOGIN_SETTINGS, '').replaceAll(/^#.*$/gm, '').trim()
  return `${cluster}
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";
schema.registry.url=${registryUrl}
`
}
