import { MemoryDisk, MemoryLogger, SystemClock } from '@millrace/runtime'
import { describe, expect, it, vi } from 'vitest'
import { KnownControllers } from '../../src/controller-link/known-controllers.ts'

const disk = new MemoryDisk({ clock: new SystemClock() })
const at = (host: string) => ({ host, port: 9093 })

async function start(
  controllers: readonly (readonly [id: number, host: string])[],
  on = disk,
): Promise<KnownControllers> {
  const configured = controllers.map(([id, host]) => ({ id, address: at(host) }))
  const config = { nodeId: 7, controllers: configured, logDirs: [{ path: '/a' }, { path: '/b' }] }
  const known = new KnownControllers({ disk: on, log: new MemoryLogger() }, config)
  await new Promise<void>((resolve) => known.load(resolve))
  return known
}

const hosts = (known: KnownControllers): readonly string[] => known.all.map(({ address }) => address.host)

describe('the controllers that a broker knows', () => {
  it('are the configured ones, and those that a controller names', async () => {
    const known = await start([
      [1, 'one'],
      [-1, 'two'],
    ])
    expect(
      [known.nextCandidate(), known.nextCandidate(), known.nextCandidate()].map(({ address }) => address.host),
    ).toEqual(['two', 'one', 'two'])
    known.suggest([
      { id: 2, ...at('two') },
      { id: 3, ...at('three') },
    ])
    expect(hosts(known)).toEqual(['one', 'two', 'three'])
    expect([1, 2, 3, 4].map((id) => known.find(id)?.address.host)).toEqual(['one', 'two', 'three', undefined])
  })

  it('are first those of the active controller, also after a restart', async () => {
    for (const directory of ['/a', '/b']) await new Promise<void>((resolve) => disk.mkdir(directory, () => resolve()))
    const known = await start([[1, 'one']])
    known.learn([])
    known.learn([
      { id: 1, ...at('moved') },
      { id: 4, ...at('four') },
    ])
    expect(hosts(known)).toEqual(['moved', 'four', 'one'])
    await expect.poll(async () => hosts(await start([[1, 'one']]))).toEqual(['moved', 'four', 'one'])
    const later = await start([[1, 'one']])
    expect(later.find(1)?.address.host).toBe('moved')
  })

  it('exclude a removed one, although the settings and an earlier response name it', async () => {
    const known = await start(
      [
        [1, 'one'],
        [2, 'two'],
      ],
      new MemoryDisk({ clock: new SystemClock() }),
    )
    known.suggest([{ id: 1, ...at('one') }])
    known.learn([{ id: 2, ...at('two') }])
    expect(hosts(known)).toEqual(['two'])
  })

  it('are not stored while the settings have them, so that a restored copy does not dial the original', async () => {
    const own = new MemoryDisk({ clock: new SystemClock() })
    const open = vi.spyOn(own, 'open')
    const known = await start([[1, 'one']], own)
    open.mockClear()
    known.learn([{ id: 1, ...at('one') }])
    expect(open).not.toHaveBeenCalled()
    known.learn([{ id: 1, ...at('moved') }])
    expect(open).toHaveBeenCalled()
  })

  it('are erased from the disk once the settings have them, as after an older release stored them', async () => {
    const own = new MemoryDisk({ clock: new SystemClock() })
    for (const directory of ['/a', '/b']) await new Promise<void>((resolve) => own.mkdir(directory, () => resolve()))
    const hostsOfCopy = async (): Promise<readonly string[]> => hosts(await start([[1, 'copy']], own))
    const earlier = await start([[1, 'alias']], own)
    earlier.learn([{ id: 1, ...at('one') }])
    await expect.poll(hostsOfCopy).toEqual(['one', 'copy'])
    const later = await start([[1, 'one']], own)
    later.learn([{ id: 1, ...at('one') }])
    await expect.poll(hostsOfCopy).toEqual(['copy'])
  })

  it('are looked up at the address that another controller reports, because the configuration may be stale', async () => {
    const known = await start([
      [1, 'one'],
      [2, 'two'],
    ])
    known.suggest([{ id: 2, ...at('moved') }])
    expect([1, 2].map((id) => known.find(id)?.address.host)).toEqual(['one', 'moved'])
  })

  it('are kept in the other log directories if one cannot be written', async () => {
    const only = new MemoryDisk({ clock: new SystemClock() })
    await new Promise<void>((resolve) => only.mkdir('/b', () => resolve()))
    const known = await start([[1, 'one']], only)
    known.learn([{ id: 4, ...at('four') }])
    await expect.poll(async () => hosts(await start([[1, 'one']], only))).toEqual(['four', 'one'])
  })
})
