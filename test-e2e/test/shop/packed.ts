// Tests the example shop against the packed packages. This runs as part of `installation.test.ts`, to reuse the
// tarballs built there.
import { cpSync, readdirSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { outerEnvironment } from '../../../packages/node/testing/test/run-program.ts'
import { npmInstall } from '../../src/harness/npm-install.ts'
import { HAS_DATABASE, runShop } from './run.ts'

const SHOP = join(import.meta.dirname, '../../../examples/shop')

/** Defines the test. `directory` must not exist yet, and `tarballs` resolves with the tarball directory. */
export function testPackedShop(directory: string, tarballs: () => Promise<string>, timeoutMs: number): void {
  it.skipIf(!HAS_DATABASE)('starts with npm start, and ends with a clean verdict', { timeout: timeoutMs }, async () => {
    for (const name of ['package.json', 'src']) cpSync(join(SHOP, name), join(directory, name), { recursive: true })
    const PATH = `${dirname(process.execPath)}${delimiter}${process.env['PATH']}`
    const options = { cwd: directory, env: { ...outerEnvironment(), PATH } }
    const packed = await tarballs()
    const paths = readdirSync(packed).map((name) => join(packed, name))
    await npmInstall(['--ignore-scripts', ...paths], options)

    const shop = runShop(['npm', 'start', '--silent', '--', '--seconds', '3'], options)
    const exitCode = await shop.exitCode
    expect(shop.line('error') ?? shop.line('verdict')).toMatchObject({ problems: [] })
    expect(exitCode).toBe(0)
  })
}
