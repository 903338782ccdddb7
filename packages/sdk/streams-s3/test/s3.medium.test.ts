import { describe, expect, it, onTestFinished } from 'vitest'
import { S3Server } from '../../../core/s3/test/s3-server.ts'
import { storageContract } from '../../streams/test/run/state/storage-contract.ts'
import { s3 } from '../src/index.ts'

async function startServer(): Promise<S3Server> {
  const server = await S3Server.start()
  onTestFinished(() => server[Symbol.asyncDispose]())
  return server
}

function clientOf({ config }: S3Server): NonNullable<Parameters<typeof s3>[0]['client']> {
  const credentials = { accessKeyId: 'test', secretAccessKey: 'testtest' }
  return { endpoint: config['store.url'] ?? '', region: 'us-east-1', credentials, maxAttempts: 1 }
}

describe('snapshots in S3', () => {
  storageContract(async () => s3({ bucket: 'test', prefix: 'streams/', client: clientOf(await startServer()) }))

  it('stays within its key prefix, and rejects when the service fails', async () => {
    const server = await startServer()
    server.put('other/task/files/x', 'x')
    const storage = s3({ bucket: 'test', prefix: 'streams/', client: clientOf(server) })
    await storage.put('task/files/a', Buffer.from('a'))
    expect(server.keys).toEqual(['other/task/files/x', 'streams/task/files/a'])
    server.intercept = () => 503
    await expect(storage.get('task/files/a')).rejects.toThrow('Injected')
    await expect(storage.list('task/files')).rejects.toThrow('Injected')
    await expect(storage.put('task/files/a', Buffer.from('a'))).rejects.toThrow('Injected')
  })
})
