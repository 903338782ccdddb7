import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'

const RUNTIME = `await import('${new URL('../../src/index.ts', import.meta.url).href}')`
const SERVER = `await import('${new URL('../../../../node/server/src/index.ts', import.meta.url).href}')`

function linesOf(program: string): string[] {
  return execFileSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' }).trim().split('\n')
}

test('a node loads the AWS SDK only for an s3:// URL', () => {
  const lines = linesOf(`
    import { createRequire } from 'node:module'
    const report = () => console.log(Object.keys(createRequire(import.meta.url).cache).some((path) => path.includes('@aws-sdk')))
    ${SERVER}
    const world = (${RUNTIME}).productionWorld()
    world.openObjectStore(import.meta.url)
    process.once('beforeExit', () => {
      report()
      world.openObjectStore('s3://test?endpoint=http://127.0.0.1:1')
    })
    process.on('exit', report)`)
  expect(lines).toEqual(['false', 'true'])
})

test('an error that a callback or a source throws is an uncaught exception', () => {
  const lines = linesOf(`
    const store = new (${RUNTIME}).MemoryObjectStore()
    process.on('uncaughtException', (error, origin) => console.log(origin, error.message))
    store.get('a', null, () => { throw new Error('callback') })
    store.upload('a', () => { throw new Error('source') }, () => console.log('swallowed'))`)
  expect(lines.toSorted()).toEqual(['uncaughtException callback', 'uncaughtException source'])
})
