// Extracts commands from the pages of the manual, so that the tests run exactly the documented commands.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

export type Page =
  | 'scale'
  | 'balance'
  | 'compose'
  | 'controllers'
  | 'cores'
  | 'debug'
  | 'disks'
  | 'erasure'
  | 'backups'
  | 'restore'
  | 'restart'
  | 'upgrade'
  | 'failures'
  | 'monitor'
  | 'slow-brokers'
  | 'topics-and-groups'
  | 'security'
  | 'users-and-acls'
  | 'replace-a-broker'
  | 'from-kafka'
  | 'disaster-recovery'
  | '../develop/schemas'
  | 'share-groups'

const textOf = (page: Page): string =>
  readFileSync(fileURLToPath(new URL(`../../../../docs/operate/${page}.md`, import.meta.url)), 'utf8')

/**
 * Searches a page's code blocks and inline code for a command that starts with `words`. Returns the command without its
 * trailing comment.
 */
export function commandOf(page: Page, words: string): string {
  const text = textOf(page)
  const lines = [...text.matchAll(/^ *```sh\n(.*?)^ *```/gms)].flatMap(([, example = '']) => example.split('\n'))
  const inline = [...text.matchAll(/`([^`\n]+)`/g)].map(([, code = '']) => code)
  const found = [...lines, ...inline]
    .map((line) => line.replace(/\s+#.*/, '').trim())
    .find((line) => line === words || line.startsWith(`${words} `))
  if (found === undefined) throw new Error(`docs/operate/${page}.md has no command that begins with "${words}"`)
  return found
}
