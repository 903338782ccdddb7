// Runs a test cluster's nodes with the settings that `millrace security init` writes.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { freePort } from '../../../../packages/cli/test/dev-ports.ts'
import { CLI } from '../../harness/cluster/node-program.ts'

/** With `optional`, the nodes have an additional plaintext listener that allows every request. */
export type Security = 'optional' | 'required'

/**
 * Generates security settings in the cluster's `secure` directory, and configures the nodes to use them. The settings
 * in `lines` and the extra listener are passed as command line flags, so that they still apply after a procedure has
 * edited the config files.
 */
export async function secureNodes(
  { directory, nodes }: Cluster,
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

/** Returns overrides that add a plaintext listener to the settings in the node's config file. */
function plaintextListener(node: ProcessNode): string[] {
  const plain = `PLAINTEXT://127.0.0.1:${node.port}`
  return [
    `listeners=${plain},${settingOf(node, 'listeners')}`,
    `advertised.listeners=${plain},${settingOf(node, 'advertised.listeners')}`,
    `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,${settingOf(node, 'listener.security.protocol.map')}`,
    `super.users=${settingOf(node, 'super.users')};User:ANONYMOUS`,
  ]
}

function settingOf({ configFile }: ProcessNode, key: string): string {
  return new RegExp(`^${key}=(.*)$`, 'm').exec(readFileSync(configFile, 'utf8'))?.[1] ?? ''
}
