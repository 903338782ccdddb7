// Lets the nodes of a site run with the settings that `millrace security init` writes.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../../../../packages/cli/test/dev-ports.ts'
import { CLI } from '../../harness/cluster/node-program.ts'
import type { NodeProcess, ProcessCluster } from '../../harness/cluster/process-cluster.ts'

/** With `optional`, the nodes get one more listener, without security, on which everything is allowed. */
export type Security = 'optional' | 'required'

/**
 * Makes the settings in the directory `secure` of the cluster, and lets the nodes start with them. `lines` and the additional listener are set by flags,
 * because the files belong to the procedures.
 */
export async function secureNodes(
  { directory, nodes }: ProcessCluster,
  { security, voters, lines }: { security: Security; voters: number; lines: readonly string[] },
): Promise<void> {
  const port = await freePort(nodes.length)
  const options = ['--port', String(port), '--nodes', String(nodes.length)]
  await promisify(execFile)(process.execPath, [CLI, 'security', 'init', 'secure', ...options], { cwd: directory })
  for (const [at, node] of nodes.entries()) {
    node.configFile = join(directory, 'secure', `node-${node.id}.properties`)
    if (security === 'required') node.port = port + at
    const quorum = settingOf(node, 'controller.quorum.voters').split(',').slice(0, voters)
    node.overrides = () => [
      ...(security === 'optional' ? plaintextListener(node) : []),
      `controller.quorum.voters=${quorum.join()}`,
      `log.dirs=${node.data}`,
      ...lines,
    ]
  }
}

/** What the current settings in the node's file become with the additional listener. */
function plaintextListener(node: NodeProcess): string[] {
  const plain = `PLAINTEXT://127.0.0.1:${node.port}`
  return [
    `listeners=${plain},${settingOf(node, 'listeners')}`,
    `advertised.listeners=${plain},${settingOf(node, 'advertised.listeners')}`,
    `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,${settingOf(node, 'listener.security.protocol.map')}`,
    `super.users=${settingOf(node, 'super.users')};User:ANONYMOUS`,
  ]
}

function settingOf({ configFile }: NodeProcess, key: string): string {
  return new RegExp(`^${key}=(.*)$`, 'm').exec(readFileSync(configFile, 'utf8'))?.[1] ?? ''
}
