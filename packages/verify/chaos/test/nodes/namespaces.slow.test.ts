import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'

const source = fileURLToPath(new URL('../../src/nodes/namespaces.ts', import.meta.url))

/** Runs a program as root of a new user namespace, as in a rootless container. */
const asRoot = (...program: string[]) =>
  spawnSync('unshare', ['--user', '--map-root-user', '--net', ...program], { encoding: 'utf8' })

it.skipIf(asRoot('true').status !== 0)('root of a user namespace cannot have nodes in network namespaces', () => {
  const program = `import { whyNoNamespaces } from '${source}'; console.log(whyNoNamespaces())`
  expect(asRoot(process.execPath, '--input-type=module', '--eval', program).stdout).toContain('cannot mount disks')
})
