// Lets the nodes of a site run with the settings that `millrace security init` writes.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '../../../../packages/cli/test/dev-ports.ts'
import { CLI, MILLRACE } from '../../harness/cluster/node-program.ts'
import type { ProcessCluster } from '../../harness/cluster/process-cluster.ts'

/**
 * Makes the settings in the directory `secure` of the cluster, and lets the nodes start with them. The nodes get one more listener, without security, for the
 * writer and the reader. It is set by flags, because the files belong to the procedures.
 */
export async function secureNodes({ folder, nodes }: ProcessCluster, lines: readonly string[]): Promise<void> {
  const port = await freePort(nodes.length)
  const options = ['--port', String(port), '--nodes', String(nodes.length)]
  execFileSync(process.execPath, [CLI, 'security', 'init', 'secure', ...options], { cwd: folder })
  for (const node of nodes) {
    const file = join(folder, 'secure', `node-${node.id}.properties`)
    const flags = (): string[] =>
      overridesOf(file, node.port)
        .concat(lines)
        .flatMap((line) => ['--override', line])
    node.program = { ...MILLRACE, command: () => [process.execPath, CLI, 'server', '--config', file, ...flags()] }
  }
}

/** What the current settings in the file become with the additional listener. */
function overridesOf(file: string, port: number): string[] {
  const text = readFileSync(file, 'utf8')
  const settingOf = (key: string): string => new RegExp(`^${key}=(.*)$`, 'm').exec(text)?.[1] ?? ''
  const plain = `PLAINTEXT://127.0.0.1:${port}`
  return [
    `listeners=${plain},${settingOf('listeners')}`,
    `advertised.listeners=${plain},${settingOf('advertised.listeners')}`,
    `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,${settingOf('listener.security.protocol.map')}`,
    `super.users=${settingOf('super.users')};User:ANONYMOUS`,
  ]
}
