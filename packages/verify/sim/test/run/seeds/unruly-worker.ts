// A fake worker that responds normally, except that it hangs on seed 2 and exits on seed 3.
process.on('message', ({ seed }: { readonly seed: number }) => {
  if (seed === 3) process.exit(7)
  if (seed !== 2) process.send?.({ seed, violation: null })
  else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
})
