name: Set up
description: Installs Go, Node.js and micromamba, with which scripts/deps.sh installs the programs that Debian lacks.
inputs:
  test-tools:
    description: Whether to install micromamba, which only tests need.
    default: "true"
  cache:
    description: >-
      The job of ci.yml whose Go build cache, bin/tools and bin/releases to restore. The default is none.
      Only for jobs in a container, because the archive has the container's paths.
    default: ""
  save-cache:
    description: Whether to save that cache if the job succeeds.
    default: "false"
runs:
  using: composite
  steps:
    - id: go
      uses: actions/setup-go@v7
      with:
        go-version: "1.27" # as in go.work
        check-latest: true
        cache: false # its key is the same for all jobs, so only the first to finish would save
    # A saved cache never changes, and Go deletes entries that were last used five days ago, so the key changes daily.
    # Older files are safe: make checks the stamp of bin/tools, and bin/releases has a folder for each commit.
    # Modules are downloaded each time, which saves seven copies of them in the repository's 10 GB.
    - id: key
      if: inputs.cache != ''
      shell: bash
      run: |
        echo "prefix=$PREFIX" >>"$GITHUB_OUTPUT"
        echo "today=$PREFIX$(date -u +%F)" >>"$GITHUB_OUTPUT"
      env:
        PREFIX: ${{ inputs.cache }}-${{ runner.arch }}-go${{ steps.go.outputs.go-version }}-
    - if: inputs.cache != '' && inputs.save-cache == 'true'
      uses: actions/cache@v6
      with:
        key: ${{ steps.key.outputs.today }}
        restore-keys: ${{ steps.key.outputs.prefix }}
        path: |
          ~/.cache/go-build
          bin/tools
          bin/releases
    - if: inputs.cache != '' && inputs.save-cache != 'true'
      uses: actions/cache/restore@v6
      with:
        key: ${{ steps.key.outputs.today }}
        restore-keys: ${{ steps.key.outputs.prefix }}
        # The paths identify a cache too, so they must equal those above.
        path: |
          ~/.cache/go-build
          bin/tools
          bin/releases
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
      if: inputs.test-tools == 'true'
      with:
        init-shell: none
