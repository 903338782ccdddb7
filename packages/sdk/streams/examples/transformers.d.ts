// Declares the part of @huggingface/transformers that support.ts uses. That package is large, so it is installed only
// by `npm run e2e -- streams-model`.
declare module '@huggingface/transformers' {
  export function pipeline(
    task: 'feature-extraction',
    model: string,
    options: { readonly dtype: 'q8' },
  ): Promise<
    (
      texts: string[],
      options: { readonly pooling: 'mean'; readonly normalize: boolean },
    ) => Promise<{ tolist(): unknown[] }>
  >
}
