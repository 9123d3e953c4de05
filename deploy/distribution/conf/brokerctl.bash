# Completion of brokerctl in bash and zsh. Read this file in your shell, or copy it to /etc/bash_completion.d.
eval "$(brokerctl completion)"
