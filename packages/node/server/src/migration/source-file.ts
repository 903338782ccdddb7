import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import type { NodeMigrationParts } from './node-migration.ts'

/** How to reach the source that this file of client settings describes. Each call reads the file, and those that it names. */
export function sourceIn(file: string | undefined): Pick<NodeMigrationParts, 'openSource' | 'sourceVersion'> {
  const path = file?.trim() ?? ''
  if (path === '') return { openSource: null, sourceVersion: null }
  return {
    async openSource() {
      const { connectionOptions, createClient } = await import('@millrace/client')
      return createClient({ clientId: 'millrace-migration', ...(await connectionOptions(path)) })
    },
    async sourceVersion() {
      const { connectionOptions } = await import('@millrace/client')
      // The options have the certificates. Only the text has the secrets that they keep in functions.
      return hash('sha256', JSON.stringify(await connectionOptions(path)) + (await readFile(path, 'utf8')))
    },
  }
}
