#!/bin/bash
# The command kong in the images with a shell. Under this name, sluice takes Kong's command line.
exec -a kong /usr/local/bin/sluice "$@"
